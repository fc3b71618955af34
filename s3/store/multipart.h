// Multipart uploads, over client/vfs/paths/uploads.h. Any gateway can serve any request of an upload.
// The user of a squashed key reaches only their own uploads.
#pragma once

#include "s3/protocol/parts.h"
#include "s3/store/objects.h"

namespace skua::s3 {

using client::UploadInfo;
using client::UploadName;

// The ids of one key's uploads are in the order in which they began.
std::string idOf(const UploadName& name);
std::optional<UploadName> uploadNamed(std::string bucket, std::string key, std::string_view id);

Task<Outcome<UploadName>> beginUpload(Tree& tree, NewObject object, std::optional<Checksum> wanted);
// The upload that the request names, with at most `most` parts after the number `after`. It may be finished.
Task<Outcome<UploadInfo>> findUpload(Tree& tree, const Request& request, u32 after = 0, u32 most = 0);
Fault noSuchUpload();
std::optional<Checksum> checksumWantedFor(const UploadInfo& upload);

Task<Outcome<>> storePart(Tree& tree, UploadInfo upload, u32 number, u64 size, Upload& bytes);
// `upload` has all its parts, and `object` the conditions. For an hour, a repeated call gets the same answer.
Task<Outcome<Seal>> completeUpload(Tree& tree, UploadInfo upload, NewObject object, std::vector<NamedPart> named, Pairs headers);
Task<Outcome<>> abortUpload(Tree& tree, UploadName name);

Task<Outcome<client::Uploads::Page>> listUploads(Tree& tree, UploadName after, std::string prefix, u32 wanted);
// False: some are other users', so it has aborted none.
Task<Outcome<bool>> abortAllUploads(Tree& tree, std::string bucket);

} // namespace skua::s3
