#include "client/meta/snapshots.h"

#include <sys/stat.h>
#include "client/meta/in_parallel.h"

namespace skua::client {

namespace {

constexpr u64 kNamesTrusted = kSecond;
constexpr u64 kFirstCookie = 3;

// Replaces each id of an inode or a content. Blocks and quotas keep their real ones.
template <class T, class Map>
void mapIds(T& value, const Map& map) {
    if constexpr (Among<T, InodeId, ContentId>) {
        value.value = map(value.value);
    } else if constexpr (Among<T, SpanRecord, Policy>) {
        return;
    } else if constexpr (wire::Vector<T>) {
        for (auto& element : value) mapIds(element, map);
    } else if constexpr (wire::Optional<T>) {
        if (value) mapIds(*value, map);
    } else if constexpr (Fielded<T>) {
        value.fields([&](auto&... field) { (mapIds(field, map), ...); });
    }
}

// Others are about the replica, and not about the snapshot.
bool isFinal(Code code) { return code == Code::Ok || code == Code::NotFound || code == Code::NoAttribute; }

ContentId spansIn(const shard::SnapshotRead& read, const Result<std::string>& answer) {
    if (const auto* spans = std::get_if<shard::Spans>(&read)) return spans->content;
    shard::Open::Reply opened;
    const bool open = std::holds_alternative<shard::Open>(read) && answer && wire::decode(*answer, opened);
    return open && !opened.spans.empty() ? opened.attributes.content : ContentId{};
}

Error undecodable() { return {Code::Corrupt, "a reply that does not decode"}; }

} // namespace

Task<Result<std::string>> Snapshots::ask(Scope scope, ShardId shard, shard::SnapshotRead read) {
    // A reader asks for one span when it has missed a block. Only the leader is sure to know where that is now.
    const auto* spans = std::get_if<shard::Spans>(&read);
    const bool again = spans && spans->limit <= 1;
    if (again) cache_.forget(spans->content);
    if (auto* open = std::get_if<shard::Open>(&read)) open->known.reset(); // One answer serves all who ask.
    const bool lasting = !again && scope.snapshot != shard::kPresent;
    shard::ReadSnapshot request{true, scope.volume, scope.snapshot, read};
    std::string question = net::encodeRequest(request);
    std::optional<net::GroupReply> early;
    if (lasting) {
        if (const Result<std::string>* known = cache_.find(question)) co_return *known;
        early = co_await caller_.askAnyMember(groupOf(shard), question, shard::ReadSnapshot::kSince);
    }
    Result<std::string> answer = Code::Unavailable;
    if (early && early->error.code == Code::Ok) answer = std::move(early->body.value);
    else if (early) answer = early->error;
    if (!isFinal(answer.code())) {
        request.anywhere = false;
        const std::string body = net::encodeRequest(request);
        answer = co_await caller_.run(groupOf(shard), body, false, false, shard::ReadSnapshot::kSince);
    }
    if (lasting && isFinal(answer.code())) cache_.put(std::move(question), answer, spansIn(read, answer));
    co_return answer;
}

Task<Result<std::string>> Snapshots::answerInSnapshot(Scope scope, ShardId shard, shard::SnapshotRead read) {
    CO_TRY(std::string bytes, co_await ask(scope, shard, read));
    while (auto* list = std::get_if<shard::ReadDir>(&read)) { // Callers take an empty page for the end.
        shard::ReadDir::Reply page;
        if (!wire::decode(bytes, page) || !page.entries.empty() || page.resume <= list->cookie) break;
        list->cookie = page.resume;
        CO_TRY(bytes, co_await ask(scope, shard, read));
    }
    const auto translate = [&]<class Read>(const Read&) -> Result<std::string> {
        typename Read::Reply reply;
        if (!wire::decode(bytes, reply)) return undecodable();
        mapIds(reply, [&](u64 id) { return aliases_.aliasOf(scope, id); });
        return wire::encode(reply);
    };
    co_return std::visit(translate, read);
}

Task<Result<std::string>> Snapshots::answer(u64 alias, shard::SnapshotRead read) {
    const auto meaning = aliases_.meaningOf(alias);
    if (!meaning) co_return Error(Code::Stale, "this file of a snapshot has not been used for long; open it again");
    const Scope scope = meaning->scope;
    if (scope.snapshot == SnapshotId{}) { co_return co_await answerInIndex(scope, std::move(read)); }
    const auto real = [&](u64 id) {
        const auto one = aliases_.meaningOf(id);
        return one && one->scope == scope ? one->id : 0;
    };
    std::visit([&](auto& op) { mapIds(op, real); }, read);
    const ShardId shard = InodeId{alias}.shard();
    co_return co_await answerInSnapshot(scope, shard, std::move(read));
}

// --- the index ---------------------------------------------------------------------------------------------

Task<Result<Snapshots::Names>> Snapshots::namesOf(InodeId volume) {
    const Monotonic now = clock_.now();
    std::erase_if(names_, [&](const auto& one) { return one.second.first <= now; });
    if (const auto known = names_.find(volume); known != names_.end()) co_return known->second.second;
    const cdc::ListSnapshots request{volume};
    CO_TRY(const auto reply, co_await caller_.query(kCoordinatorGroup, request));
    names_[volume] = {Monotonic{now.value + kNamesTrusted}, reply.snapshots};
    co_return reply.snapshots;
}

Task<Result<InodeId>> Snapshots::indexOf(InodeId dir) {
    const shard::GetVolumeOf request{dir};
    const auto in = co_await caller_.query(groupOf(dir.shard()), request);
    // Servers of earlier releases do not know the request.
    if (!in && in.code() != Code::NotSupported && in.code() != Code::Invalid) co_return in.error();
    if (!in || !in->snapshots) co_return Error(Code::NotFound, "its volume has no snapshots");
    const Scope index{in->volume, {}, dir};
    co_return aliasOf(index, dir);
}

Task<Result<Attributes>> Snapshots::topIn(Scope index, cdc::SnapshotInfo snapshot) {
    const Error absent(Code::NotFound, "this snapshot is older than the directory");
    if (index.top.shard().value >= snapshot.shards) co_return absent;
    const Scope scope{index.volume, snapshot.id, index.top};
    const shard::SnapshotRead read = shard::GetAttr{{index.top}};
    const auto bytes = co_await answerInSnapshot(scope, index.top.shard(), read);
    if (bytes.code() == Code::Stale) co_return Error(Code::NotFound, bytes.error().detail);
    CO_TRY_OK(bytes);
    shard::GetAttr::Reply reply;
    if (!wire::decode(*bytes, reply) || reply.attributes.size() != 1) co_return undecodable();
    if (!reply.attributes[0]) co_return absent;
    co_return *reply.attributes[0];
}

Task<Result<std::string>> Snapshots::listIndex(Scope index, Names names, u64 cookie) {
    std::erase_if(names, [&](const cdc::SnapshotInfo& one) { return one.id.value + kFirstCookie <= cookie; });
    std::vector<Result<Attributes>> tops(names.size(), Code::NotFound);
    TaskGroup asking;
    for (std::size_t n = 0; n < names.size(); n++) asking.spawn(storeResult(topIn(index, names[n]), tops[n]));
    co_await asking.all();
    shard::ReadDir::Reply reply{index.top, {}, true};
    for (std::size_t n = 0; n < names.size(); n++) {
        if (tops[n].code() == Code::NotFound) continue;
        CO_TRY_OK(tops[n]);
        reply.entries.push_back({names[n].id.value + kFirstCookie, names[n].name, tops[n]->inode, *tops[n]});
    }
    co_return wire::encode(reply);
}

Task<Result<std::string>> Snapshots::answerInIndex(Scope index, shard::SnapshotRead read) {
    if (std::holds_alternative<shard::GetXattr>(read)) co_return Error(Code::NoAttribute);
    if (std::holds_alternative<shard::ListXattr>(read)) co_return wire::encode(shard::ListXattr::Reply{});
    if (std::holds_alternative<shard::GetPolicy>(read)) co_return wire::encode(shard::GetPolicy::Reply{});
    if (std::holds_alternative<shard::GetParent>(read)) co_return wire::encode(shard::GetParent::Reply{index.top, false});
    const auto* lookup = std::get_if<shard::Lookup>(&read);
    const auto* list = std::get_if<shard::ReadDir>(&read);
    // A snapshot that another client has just taken must be found.
    const auto known = names_.find(index.volume);
    if (known != names_.end() &&
        (list || (lookup && std::ranges::count(known->second.second, lookup->name, &cdc::SnapshotInfo::name) == 0)))
        names_.erase(known);
    CO_TRY(const Names names, co_await namesOf(index.volume));
    if (list) co_return co_await listIndex(index, names, list->cookie);
    if (lookup) {
        const auto named = std::ranges::find(names, lookup->name, &cdc::SnapshotInfo::name);
        if (named == names.end()) co_return Error(Code::NotFound, "there is no such snapshot");
        CO_TRY(const Attributes top, co_await topIn(index, *named));
        co_return wire::encode(shard::Lookup::Reply{top.inode, named->taken, top});
    }
    if (!std::holds_alternative<shard::GetAttr>(read)) co_return Error(Code::IsDirectory, kSnapshotsName);
    Attributes own;
    own.inode = aliasOf(index, index.top);
    own.mode = S_IFDIR | 0555;
    own.nlink = 1; // Programs then do not infer the number of subdirectories.
    own.parent = index.top;
    own.atime = own.mtime = own.ctime = own.birth = names.empty() ? Wall{1} : names.back().taken;
    co_return wire::encode(shard::GetAttr::Reply{{own}});
}

} // namespace skua::client
