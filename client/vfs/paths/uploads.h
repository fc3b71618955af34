// Uploads: a file that any clients write in parts, and that appears whole when one of them finishes it
// (shard/content/uploads.h). It keeps no state, and needs Feature::kObjects. NotFound: there is no such upload.
#pragma once

#include "client/vfs/paths/files.h"

namespace skua::client {

using shard::kMostParts;
using shard::Part;
using shard::UploadName;
using shard::UploadState;

struct UploadInfo {
    UploadName name;
    UploadState state{};
    InodeId dir;
    u32 uid = 0;
    shard::Described kept; // only extended attributes: those from begin(), or the file's if the upload is finished
    std::vector<Part> parts;
    bool more = false; // parts follow
};

class Uploads {
public:
    explicit Uploads(Client& client) : client_(client) {}

    // `dir` is the directory of the key.
    Task<Result<UploadName>> begin(InodeId dir, std::string bucket, std::string key, Owner owner, Xattrs kept);
    // With at most `most` parts, whose numbers are above `after`.
    Task<Result<UploadInfo>> get(UploadName name, u32 after, u32 most);
    // The source has `size` bytes. `sums` is called after the last of them, for what get() will tell about the part.
    Task<Result<>> addPart(UploadInfo upload, u32 number, u64 size, Source& source, std::function<std::string()> sums);
    // `dir` is where the key leads now. Stale: one of the parts has changed. Otherwise as FileSystem::putFileAt().
    Task<Result<>> finish(UploadName name, InodeId dir, std::vector<Part> parts, PutOptions options);
    Task<Result<>> abort(UploadName name);

    struct Page {
        std::vector<UploadName> uploads;
        std::optional<UploadName> last; // the next page begins after it; none: this is the last page
    };
    // The unfinished ones in the bucket of `after`, from all shards. It may have more or fewer than `wanted`.
    Task<Result<Page>> list(UploadName after, std::string prefix, std::optional<u32> owner, u32 wanted);

private:
    Task<Result<>> writePart(FileWriter& writer, shard::AddPart request, Source& source, std::function<std::string()> sums);
    Task<> listIn(ShardId shard, shard::ListUploads request, Result<Page>& into);
    // An id that a user has made up may name any shard.
    Result<GroupId> groupFor(const UploadName& name) const;

    Client& client_;
};

} // namespace skua::client
