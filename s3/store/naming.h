// Naming: gives a new file the name of its key, with the key's conditions, for a PUT and for a multipart upload.
#pragma once

#include "s3/store/objects.h"

namespace skua::s3 {

class Naming {
public:
    // The trail is whole. `seal` is called when all bytes are written.
    Naming(Tree& tree, const NewObject& object, const Trail& trail, std::string name, std::function<Seal()> seal)
        : tree_(tree), object_(object), dir_(trail.last()), name_(std::move(name)), old_(trail.found), seal_(std::move(seal)) {}

    // Checks rights and conditions, and removes a directory of that name that S3 does not show. A caller that then takes long
    // says forget(), because another user's file may get the name meanwhile.
    Task<Outcome<>> clear();
    void forget() { fresh_ = false; }
    // They refer to this object. The shard checks the conditions once more, in the log entry that adds the name.
    client::PutOptions options();
    // What the commit's error means in S3.
    Fault faultOf(const Error& error) const;

private:
    Task<Result<>> prepare(ContentId content, client::PutOptions& options);
    Task<Outcome<>> lookAgain();

    Tree& tree_;
    const NewObject& object_;
    const Described dir_;
    const std::string name_;
    std::optional<Described> old_;
    std::function<Seal()> seal_;
    std::optional<Fault> fault_;
    bool fresh_ = true;
    int conflicts_ = 0;
};

// Gives an upload to a file's writer.
class UploadSource final : public client::Source {
public:
    UploadSource(Upload& upload, u64 size) : upload_(upload), size_(size) {}
    void begin(client::FileWriter& writer) override { upload_.feed(writer); }
    u64 knownData() const override { return size_; }
    Task<Result<Some>> next() override;

    std::optional<Fault> fault; // why next() has failed

private:
    Upload& upload_;
    const u64 size_;
    Buffer piece_;
};

} // namespace skua::s3
