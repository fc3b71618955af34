#include "s3/store/walk.h"

#include "core/async/sync.h"
#include "s3/protocol/text.h"
#include "s3/store/objects.h"

namespace skua::s3 {

namespace {

constexpr u32 kEntriesAtOnce = 4096, kSealsAtOnce = 32;

class Walk {
public:
    Walk(Tree& tree, Listing listing) : tree_(tree), page_(std::move(listing)) {}

    struct Entry {
        Attributes attributes;
        std::optional<std::string> xattr; // the ETag's or the kind's, if the shard has told it
    };
    Task<Outcome<>> visit(std::string key, Entry entry);
    Task<Outcome<>> enter(std::string base, Attributes dir);
    Task<Outcome<Listed>> finish();

private:
    using Entries = std::map<std::string, Entry>;
    Task<Outcome<Entries>> firstOf(std::string base, InodeId dir, std::string after, u64 most);
    Task<Outcome<Kind>> kindOf(const Entry& dir);
    Task<Outcome<bool>> hasKey(Entry dir, std::size_t depth);
    Task<> fetchSeals(Outcome<>& outcome);
    void take(const std::string& key, const Entry& entry);

    Tree& tree_;
    Page page_;
    std::vector<ListedObject> objects_;
    std::vector<std::size_t> unsealed_; // of objects_
    u32 entered_ = 0;
};

template <class DirEntry>
Walk::Entry entryOf(const DirEntry& listed) {
    Walk::Entry entry{*listed.attributes, {}};
    if (!listed.xattrs) return entry;
    entry.xattr.emplace();
    for (const auto& xattr : *listed.xattrs)
        if (xattr.name == (listed.inode.isDirectory() ? kKindXattr : kEtagXattr)) entry.xattr = xattr.value.value;
    return entry;
}

Task<Outcome<Walk::Entries>> Walk::firstOf(std::string base, InodeId dir, std::string after, u64 most) {
    Entries first;
    for (u64 cookie = 0;;) {
        const auto some = co_await tree_.client.metadata.readDirFully(dir, cookie, kEntriesAtOnce);
        if (some.code() == Code::NotFound) co_return first;
        if (!some) co_return some.error();
        for (const auto& listed : some->entries) {
            cookie = std::max(cookie, listed.cookie);
            const bool below = listed.inode.isDirectory();
            if (!listed.attributes || (!below && !listed.inode.isFile())) continue;
            std::string key = base + listed.name + (below ? "/" : "");
            if (key <= after || (first.size() == most && key > first.rbegin()->first)) continue;
            if (key.size() > kLongestKey || !page_.wants(key, below) || !isUtf8(listed.name)) continue;
            first.emplace(std::move(key), entryOf(listed));
            if (first.size() > most) first.erase(std::prev(first.end()));
        }
        if (some->end || some->entries.empty()) co_return first;
    }
}

Task<Outcome<Kind>> Walk::kindOf(const Entry& dir) {
    if (dir.xattr) co_return kindIn(*dir.xattr);
    CO_TRY(const std::string value, co_await tree_.xattr(dir.attributes.inode, kKindXattr));
    co_return kindIn(value);
}

// Whether a common prefix is listed. Only implicit directories that hold nothing but others of their kind are hidden.
Task<Outcome<bool>> Walk::hasKey(Entry dir, std::size_t depth) {
    const Attributes& own = dir.attributes;
    if (own.entries + 2 > own.nlink || depth > kLongestKey / 2) co_return true; // Not all its entries are directories.
    CO_TRY(const Kind kind, co_await kindOf(dir));
    if (kind != Kind::kImplicit) co_return true;
    if (own.entries == 0) co_return false;
    entered_++;
    const auto some = co_await tree_.client.metadata.readDirFully(own.inode, 0, 16);
    if (some.code() == Code::NotFound) co_return false;
    if (!some) co_return some.error();
    for (const auto& listed : some->entries) {
        if (!listed.attributes) continue;
        if (!listed.inode.isDirectory() || entered_ > 2 * kMostDirectories) co_return true;
        CO_TRY(const bool found, co_await hasKey(entryOf(listed), depth + 1));
        if (found) co_return true;
    }
    co_return !some->end;
}

void Walk::take(const std::string& key, const Entry& entry) {
    if (!page_.wants(key) || !page_.add(key)) return;
    ListedObject& object = objects_.emplace_back(ListedObject{key, entry.attributes, {}});
    if (key.ends_with('/')) {
        object.attributes.size = 0;
        object.etag = sealOfDirectory().etag;
    } else if (entry.xattr) {
        object.etag = Seal::stored(*entry.xattr, tree_.cluster(), entry.attributes).etag;
    } else {
        unsealed_.push_back(objects_.size() - 1);
    }
}

Task<Outcome<>> Walk::visit(std::string key, Entry entry) {
    const bool below = key.ends_with('/');
    if (!page_.wants(key, below)) co_return Ok{};
    bool listed = true;
    if (below && page_.rolledUp(key)) {
        CO_TRY(listed, co_await hasKey(entry, 0));
    } else if (below && page_.wants(key)) {
        CO_TRY(const Kind kind, co_await kindOf(entry));
        listed = isObject(kind, entry.attributes);
    }
    if (listed) take(key, entry);
    if (!below || page_.truncated()) co_return Ok{};
    // The next page must begin behind this directory, or in it. So a common prefix that has more in it cannot be the end.
    const auto common = page_.rolledUp(key);
    if (entered_ >= kMostDirectories && key > page_.last() && common.value_or(key) == key) page_.endAt(key);
    else if (!common && entry.attributes.entries > 0) CO_TRY_OK(co_await enter(key, entry.attributes));
    co_return Ok{};
}

// Not every entry gives a key. If the first ones do not fill the page, it reads the directory again for the next ones.
Task<Outcome<>> Walk::enter(std::string base, Attributes dir) {
    const Outcome<> allowed = co_await tree_.need(dir, kMayRead | kMaySearch);
    if (allowed.is(Why::AccessDenied))
        co_return Fault(Why::AccessDenied, "The key's user may not list the directory '" + base + "'.");
    CO_TRY_OK(allowed);
    for (std::string after; !page_.truncated();) {
        entered_++;
        const u64 most = kMostKeysInPage + 1;
        CO_TRY(const Entries first, co_await firstOf(base, dir.inode, after, most));
        for (const auto& [key, entry] : first) CO_TRY_OK(co_await visit(key, entry));
        if (first.size() < most) break;
        after = first.rbegin()->first;
    }
    co_return Ok{};
}

Task<> Walk::fetchSeals(Outcome<>& outcome) {
    while (outcome && !unsealed_.empty()) {
        ListedObject& object = objects_[unsealed_.back()];
        unsealed_.pop_back();
        const auto value = co_await tree_.xattr(object.attributes.inode, kEtagXattr);
        if (value) object.etag = Seal::stored(*value, tree_.cluster(), object.attributes).etag;
        else outcome = value.error();
    }
    co_return Ok{};
}

Task<Outcome<Listed>> Walk::finish() {
    Outcome<> sealed = Ok{};
    TaskGroup asked;
    for (u32 n = 0; n < kSealsAtOnce; n++) asked.spawn(fetchSeals(sealed));
    co_await asked.all();
    CO_TRY_OK(sealed);
    co_return Listed{std::move(page_), std::move(objects_)};
}

} // namespace

// The walk begins in the deepest directory that the prefix names.
Task<Outcome<Listed>> listObjects(Tree& tree, std::string bucket, Listing listing) {
    const std::string base = listing.prefix.substr(0, listing.prefix.rfind('/') + 1);
    const Outcome<KeyPath> path = base.empty() ? KeyPath() : pathOf(base);
    const std::vector<std::string> directories = path ? path->directories : std::vector<std::string>();
    CO_TRY(const Trail trail, co_await tree.follow(bucket, directories));
    const bool possible = path && trail.whole && listing.most > 0;
    Walk walk(tree, std::move(listing));
    const Walk::Entry top{trail.last(), {}};
    if (possible && base.empty()) CO_TRY_OK(co_await walk.enter(base, trail.last()));
    if (possible && !base.empty()) CO_TRY_OK(co_await walk.visit(base, top));
    co_return co_await walk.finish();
}

} // namespace skua::s3
