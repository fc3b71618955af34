#include "s3/store/naming.h"

namespace skua::s3 {

namespace {

constexpr int kMostConflicts = 20;

Fault takenByDirectory() {
    return {Why::KeyConflict, "A directory has the name of this key. Delete the keys and abort the uploads below it first."};
}

} // namespace

Task<Outcome<>> Naming::clear() {
    const bool file = old_ && old_->attributes.inode.isFile();
    if (object_.if_match && !file) co_return Fault(Why::NoSuchKey, "The specified key does not exist.");
    if (object_.if_match && !hasEtag(*object_.if_match, sealOf(tree_, *old_).etag)) co_return conditionFailed();
    if (!old_) co_return tree_.need(dir_, kMayWrite | kMaySearch);
    if (!old_->attributes.inode.isDirectory()) {
        if (!object_.replaces) co_return conditionFailed();
        co_return tree_.needToRemove(dir_, old_->attributes);
    }
    if (kindOf(*old_) != Kind::kImplicit) co_return takenByDirectory();
    CO_TRY(const bool removed, co_await tree_.removeIfBare(dir_, name_, *old_));
    if (!removed) co_return takenByDirectory();
    old_.reset();
    co_return Ok{};
}

Task<Outcome<>> Naming::lookAgain() {
    const std::optional<Described> before = old_;
    CO_TRY(old_, co_await tree_.find(dir_, name_));
    if (old_ != before && ++conflicts_ > kMostConflicts)
        co_return Fault(Why::ConditionalRequestConflict, "Other clients keep changing the object. Please try again.");
    co_return co_await clear();
}

Task<Result<>> Naming::prepare(ContentId content, client::PutOptions& options) {
    if (!std::exchange(fresh_, false)) {
        const Outcome<> cleared = co_await lookAgain();
        if (!cleared) {
            fault_ = cleared.error();
            co_return Code::Invalid;
        }
    }
    client::inheritAccess(options, tree_.owner(), dir_, old_);
    options.replace = object_.replaces;
    if (object_.if_match) options.expected = client::expecting(old_->attributes);
    const Description& description = object_.description;
    options.xattrs.push_back({kEtagXattr, seal_().value(tree_.cluster(), content)});
    if (!description.headers.empty()) options.xattrs.push_back({kHeadersXattr, description.headersValue()});
    if (!description.tags.empty()) options.xattrs.push_back({kTagsXattr, description.tagsValue()});
    co_return Ok{};
}

client::PutOptions Naming::options() {
    client::PutOptions options;
    options.prepare = [this](ContentId content, client::PutOptions& to_change) { return prepare(content, to_change); };
    return options;
}

Fault Naming::faultOf(const Error& error) const {
    if (fault_) return *fault_;
    if (error.code == Code::Exists && !error.inode.isDirectory()) return conditionFailed();
    if (error.code == Code::Exists || error.code == Code::IsDirectory) return takenByDirectory();
    return error;
}

Task<Result<client::Source::Some>> UploadSource::next() {
    piece_ = Buffer();
    const Outcome<Buffer> piece = co_await upload_.next();
    if (!piece) {
        fault = piece.error();
        co_return Code::Invalid;
    }
    piece_ = *piece;
    co_return Some{piece_.span()};
}

} // namespace skua::s3
