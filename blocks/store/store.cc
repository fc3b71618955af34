#include "blocks/store/store.h"

namespace skua::blocks {

Result<> Store::start() {
    TRY_OK(prepare());
    begin();
    return Ok{};
}

Result<> Store::prepare() {
    if (!context_.options.only_disk) TRY_OK(context_.io.start());
    TRY_OK(files_.prepare());
    TRY_OK(index_.open());
    TRY_OK(load());
    health_.noteFileSystemFree(availableIn(context_.dir));
    return Ok{};
}

Result<> Store::load() {
    std::map<u32, bool> has_file; // by segment
    Index::Loader loader;
    loader.segment = [&](u32 segment, const SegmentRow& row) -> Result<> {
        TRY(has_file[segment], space_.loadSegment(segment, row));
        return Ok{};
    };
    loader.block = [&](const BlockId& id, BlockRow row) -> Result<> {
        if (!possibleLength(row.length)) return Error(Code::Corrupt, "index: a block of an impossible length");
        TRY(const bool placed, space_.loadBlock(row));
        if (!placed) return Ok{};
        row.bad = row.bad || (row.segment != 0 && !has_file.at(row.segment));
        catalog_.add(id, row);
        return Ok{};
    };
    loader.unsettled = [&](const BlockId& id, u8 steps) { unsettled_.add(id, steps); };
    TRY_OK(index_.blocking()->load(loader));
    space_.finishLoading();
    return files_.removeUnused(has_file);
}

void Store::begin() {
    context_.tasks.spawn(maintain());
    space_.begin();
}

Task<> Store::maintain() {
    for (;;) {
        auto rest = context_.stopping.wait(context_.ring, kSecond);
        (void)co_await rest;
        if (context_.stopping.isSet()) co_return;
        health_.tick();
        writer_.dropAbandoned();
    }
}

Task<> Store::stop() {
    context_.stopping.set();
    if (index_.blocking()) index_.blocking()->cancelCompaction();
    writer_.dropAbandoned();
    co_await context_.tasks.all();
    (void)co_await index_.checkpoint(); // it only saves the next start a replay
    co_await context_.tasks.all();
}

Task<> Store::close() {
    return context_.io.close([this] { index_.blocking()->close(); });
}

Task<Result<>> Store::erase(std::vector<BlockId> ids) {
    constexpr std::size_t kEraseTogether = 1024;
    for (std::size_t from = 0; from < ids.size(); from += kEraseTogether) {
        // Gone for new readers at once; its slot is free when that is durable and the last read is over.
        std::vector<std::pair<BlockId, BlockRow>> going;
        std::vector<IndexChange> changes;
        for (std::size_t i = from; i < std::min(ids.size(), from + kEraseTogether); i++) {
            const BlockId id = ids[i];
            writer_.drop(id);
            const auto row = catalog_.find(id);
            if (!row) continue;
            going.emplace_back(id, *row);
            catalog_.hide(id);
            reader_.forget(id);
            changes.push_back({blockKey(kBlockTable, id), std::nullopt, false});
            changes.push_back({blockKey(kUnsettledTable, id), std::nullopt, false});
            if (going.back().second.segment == 0) changes.push_back({smallKey(id), std::nullopt, true});
        }
        if (going.empty()) continue;
        const auto done = co_await index_.commit(std::move(changes));
        if (!done) {
            for (const auto& [id, row] : going) catalog_.unhide(id, row);
            co_return done;
        }
        for (const auto& [id, row] : going) {
            unsettled_.forget(id);
            catalog_.countErased(id, row);
            space_.release(row);
        }
    }
    co_return Ok{};
}

void Store::fillInfo(DiskInfo& info) const {
    info.path = context_.dir;
    info.capacity = context_.options.capacity;
    info.used = catalog_.usedBytes();
    info.free = space_.freeBytes();
    info.blocks = catalog_.size();
    info.bad = catalog_.bad().size();
    info.unsettled = unsettled_.size();
    info.open = writer_.openBlocks();
    info.written_bytes = context_.traffic.written_bytes;
    info.read_bytes = context_.traffic.read_bytes;
    info.erased_blocks = catalog_.erased();
    info.errors = health_.errors();
    info.read_only = health_.readOnly();
}

} // namespace skua::blocks
