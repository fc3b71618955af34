#include "s3/store/walk.h"

#include "core/async/sync.h"
#include "core/wire/key.h"
#include "s3/protocol/text.h"
#include "s3/store/objects.h"

namespace skua::s3 {

namespace {

constexpr std::size_t kEntriesAtOnce = 32, kEntriesForADirectory = 16; // So many entries cost a page as much as a directory.
constexpr u32 kLeastAsked = 16, kProbed = 16;

// The least text that is greater than all that begin with `text`. No key has the byte 0xff.
std::string beyond(std::string text) {
    std::string after = wire::afterPrefix(std::move(text));
    return after.empty() ? "\xff" : after;
}

class Walk {
public:
    Walk(Tree& tree, const Listing& listing)
        : tree_(tree), page_(listing), prefix_(listing.prefix), deep_(listing.delimiter != "/"), from_(listing.after) {}

    struct Entry {
        std::string key;
        InodeId id;
        std::optional<Described> inode;                 // none: it is gone, or not wanted
        bool entered = false;                           // by the shard
        bool has_key = true;                            // of a directory that a common prefix stands for
        std::optional<client::KeyQuery::Reply> first{}; // of its entries
    };
    Task<Outcome<>> begin(Entry& top) { return top.key.empty() ? enter(top) : visitAll(std::span(&top, 1)); }
    Listed finish() { return {std::move(page_), std::move(objects_)}; }

private:
    bool tired() const { return directories_ + entries_ / kEntriesForADirectory >= kMostDirectories; }
    bool isWanted(const Entry& entry) const;
    bool isToEnter(const Entry& entry) const;
    Task<> describe(Entry& entry, Outcome<>& outcome);
    Task<Outcome<>> visit(Entry& entry);
    Task<Outcome<>> enter(Entry& dir);
    Task<Outcome<>> visitAll(std::span<Entry> entries);
    Task<> fetch(Entry& dir, Outcome<>& outcome);
    Task<Outcome<bool>> hasKey(Described dir, std::size_t depth);

    Tree& tree_;
    Page page_;
    const std::string prefix_;
    const bool deep_;
    std::string from_; // The walk has passed all keys before it.
    std::vector<ListedObject> objects_;
    std::size_t directories_ = 0, entries_ = 0;
};

bool Walk::isWanted(const Entry& entry) const {
    const bool below = entry.id.isDirectory();
    return (below || entry.id.isFile()) && entry.key.size() <= kLongestKey && page_.wants(entry.key, below) && isUtf8(entry.key);
}

bool Walk::isToEnter(const Entry& entry) const {
    return entry.inode && entry.id.isDirectory() && !entry.entered && entry.inode->attributes.entries > 0 &&
           !page_.rolledUp(entry.key);
}

// Whether a common prefix is listed. Only implicit directories that hold nothing but others of their kind are hidden.
Task<Outcome<bool>> Walk::hasKey(Described dir, std::size_t depth) {
    const Attributes& own = dir.attributes;
    if (own.entries + 2 > own.nlink || depth > kLongestKey / 2) co_return true; // Not all its entries are directories.
    if (kindOf(dir) != Kind::kImplicit) co_return true;
    if (own.entries == 0) co_return false;
    directories_++;
    const auto some = co_await tree_.client.metadata.inodes.readDir(own.inode, 0, kProbed);
    if (some.code() == Code::NotFound) co_return false;
    CO_TRY_OK(some);
    for (const auto& listed : some->entries) {
        if (!listed.inode.isDirectory() || directories_ > 2 * kMostDirectories) co_return true;
        const auto below = co_await client::describe(tree_.client, listed.inode);
        if (below.code() == Code::NotFound) continue;
        CO_TRY_OK(below);
        CO_TRY(const bool found, co_await hasKey(*below, depth + 1));
        if (found) co_return true;
    }
    co_return !some->end;
}

Task<> Walk::describe(Entry& entry, Outcome<>& outcome) {
    if (!entry.inode) {
        const auto described = co_await client::describe(tree_.client, entry.id);
        if (described) entry.inode = *described;
        else if (described.code() != Code::NotFound) outcome = described.error();
    }
    if (!entry.inode || !entry.id.isDirectory() || !page_.rolledUp(entry.key)) co_return;
    const auto found = co_await hasKey(*entry.inode, 0);
    if (found) entry.has_key = *found;
    else outcome = found.error();
}

Task<> Walk::fetch(Entry& dir, Outcome<>& outcome) {
    const auto below = [&](const std::string& key) { return key.starts_with(dir.key) ? key.substr(dir.key.size()) : ""; };
    const u32 limit = static_cast<u32>(page_.room() + page_.room() / 8) + kLeastAsked;
    const client::KeyQuery query{dir.id, below(prefix_), below(from_),
                                 deep_,  limit,          {kEtagXattr, kKindXattr, client::kAccessAcl}};
    auto reply = co_await client::listInOrder(tree_.client, query);
    if (reply) dir.first = std::move(*reply);
    else if (reply.code() == Code::NotFound) dir.first.emplace().end = true;
    else outcome = reply.error();
}

Task<Outcome<>> Walk::visit(Entry& entry) {
    const std::string& key = entry.key;
    const bool below = entry.id.isDirectory();
    if (entry.inode && isWanted(entry)) {
        const bool listed = !below || (page_.rolledUp(key) ? entry.has_key : page_.wants(key) && isObject(*entry.inode));
        if (listed && page_.add(key)) {
            objects_.push_back({key, entry.inode->attributes, sealOf(tree_, *entry.inode)});
            if (below) objects_.back().attributes.size = 0;
        }
        if (page_.truncated()) co_return Ok{};
        directories_ += below && !page_.rolledUp(key) && !listed;
        // The next page must begin behind this key, or below it. So a common prefix that has more in it cannot be the end.
        if (tired() && (listed || (key > page_.last() && page_.rolledUp(key).value_or(key) == key)))
            page_.endAt(listed ? page_.last() : key);
        else if (isToEnter(entry)) CO_TRY_OK(co_await enter(entry));
    } else if (tired() && key > page_.last() && !page_.rolledUp(key) && isUtf8(key)) {
        page_.endAt(key);
    }
    from_ = std::max(from_, !below ? key + '\0' : entry.entered ? key : beyond(key));
    if (const auto common = page_.rolledUp(key); common && *common <= page_.last())
        from_ = std::max(from_, beyond(std::string(*common)));
    co_return Ok{};
}

Task<Outcome<>> Walk::visitAll(std::span<Entry> entries) {
    Outcome<> outcome = Ok{};
    TaskGroup asked;
    for (Entry& entry : entries)
        if (isWanted(entry) && (!entry.inode || entry.id.isDirectory())) asked.spawn(describe(entry, outcome));
    co_await asked.all();
    u64 expected = 0; // keys, before the next entry
    for (Entry& entry : entries) {
        const bool enters = outcome && isWanted(entry) && isToEnter(entry) && tree_.need(*entry.inode, kMayRead | kMaySearch);
        if (enters && expected <= page_.room()) asked.spawn(fetch(entry, outcome));
        // What is in its subdirectories may fill the page.
        if (enters && deep_ && entry.inode->attributes.nlink > 2) expected += kMostKeysInPage / 4;
        expected += enters ? entry.inode->attributes.entries : 1;
    }
    co_await asked.all();
    CO_TRY_OK(outcome);
    for (Entry& entry : entries)
        if (!page_.truncated()) CO_TRY_OK(co_await visit(entry));
    co_return Ok{};
}

Task<Outcome<>> Walk::enter(Entry& dir) {
    if (!tree_.need(*dir.inode, kMayRead | kMaySearch))
        co_return Fault(Why::AccessDenied, "The key's user may not list the directory '" + dir.key + "'.");
    for (bool end = false; !end && !page_.truncated() && (dir.key.empty() || from_ < beyond(dir.key)); dir.first.reset()) {
        Outcome<> fetched = Ok{};
        if (!dir.first) co_await fetch(dir, fetched);
        CO_TRY_OK(fetched);
        end = dir.first->end;
        std::vector<Entry> entries;
        for (client::KeyEntry& one : dir.first->entries)
            entries.push_back({dir.key + one.key, one.inode, std::move(one.described), one.entered});
        entries_ += entries.size();
        for (std::size_t n = 0; n < entries.size() && !page_.truncated(); n += kEntriesAtOnce) {
            const std::span<Entry> some = std::span(entries).subspan(n, std::min(kEntriesAtOnce, entries.size() - n));
            CO_TRY_OK(co_await visitAll(some));
        }
    }
    co_return Ok{};
}

} // namespace

// The walk begins in the deepest directory that the prefix names.
Task<Outcome<Listed>> listObjects(Tree& tree, std::string bucket, Listing listing) {
    const std::string base = listing.prefix.substr(0, listing.prefix.rfind('/') + 1);
    const Outcome<KeyPath> named = base.empty() ? KeyPath() : pathOf(base);
    const KeyPath path = named ? *named : KeyPath();
    CO_TRY(const Trail trail, co_await tree.follow(bucket, path));
    Walk walk(tree, listing);
    Walk::Entry top{base, trail.dir(), trail.last()};
    if (named && trail.whole && listing.most > 0) CO_TRY_OK(co_await walk.begin(top));
    co_return walk.finish();
}

} // namespace skua::s3
