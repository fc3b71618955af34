#include "client/data/verified_row.h"

#include "core/data/checksum.h"
#include "core/data/fingerprint.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr std::size_t kMostParityChoices = 32; // Each costs the reading of whole blocks.

void addPageSums(const Buffer& cell, std::vector<u64>& sums) {
    for (std::size_t at = 0; at < cell.size(); at += kPage) sums.push_back(plainSum(cell.data() + at, kPage));
}

bool isSumOf(const BlockRef& block, const std::vector<u64>& pages) {
    return plainSum(pages.data(), pages.size() * sizeof(u64)) == block.sum;
}

Task<Result<>> computeWhole(Client& client, Row row, ComputedBlock& block) {
    const u32 length = geometry::blockLength(row.span.geometry, row.span.length);
    row.want = u64{1} << block.index;
    row.first = 0;
    row.unwanted = nullptr; // Other rows may wait for it.
    for (row.from = 0; row.from < length; row.from = row.to) {
        row.to = std::min(length, row.from + kMaxPiece);
        CO_TRY(const RowCells got, co_await fetchRow(client, row));
        addPageSums(got.cells[block.index], block.pages);
    }
    if (!isSumOf(row.span.blocks[block.index], block.pages)) block.pages.clear();
    co_return Ok{};
}

Task<std::shared_ptr<ComputedBlock>> wholeBlock(Client& client, const Row& row, u32 index) {
    ComputedBlocks& all = client.computedBlocks;
    const auto known =
        std::ranges::find_if(all, [&](const auto& one) { return one->index == index && one->span == row.span.blocks; });
    if (known != all.end()) {
        all.splice(all.begin(), all, known);
        const std::shared_ptr<ComputedBlock> block = all.front();
        auto waiting = block->done.wait();
        (void)co_await waiting;
        co_return block;
    }
    const auto block = std::make_shared<ComputedBlock>();
    block->span = row.span.blocks;
    block->index = index;
    all.push_front(block);
    if (all.size() > kMostComputedBlocks) all.pop_back();
    const auto computed = co_await computeWhole(client, row, *block);
    if (!computed) {
        block->error = computed.error();
        all.remove(block);
    }
    block->done.set();
    co_return block;
}

// `row` has only the parity blocks from which `got` was computed.
Task<Result<bool>> wasWritten(Client& client, const Row& row, const RowCells& got) {
    const bool whole = row.from == 0 && row.to == geometry::blockLength(row.span.geometry, row.span.length);
    for (u32 i = 0; i < row.span.geometry.data; i++) {
        if (!(got.computed >> i & 1)) continue;
        std::vector<u64> pages;
        addPageSums(got.cells[i], pages);
        if (whole && !isSumOf(row.span.blocks[i], pages)) co_return false;
        if (whole) continue;
        const std::shared_ptr<ComputedBlock> block = co_await wholeBlock(client, row, i);
        if (block->error.code != Code::Ok) co_return block->error;
        if (block->pages.empty() || !std::equal(pages.begin(), pages.end(), block->pages.begin() + row.from / kPage))
            co_return false;
    }
    co_return true;
}

Row withoutParity(Row row, u64 blocks) {
    for (u32 i = row.span.geometry.data; i < row.span.blocks.size(); i++)
        if (blocks >> i & 1) row.span.blocks[i].service = {};
    if (blocks != 0) row.first = 0;
    return row;
}

// After each failure, every parity block that was used is left out in turn.
Task<Result<RowCells>> fetchAndVerify(Client& client, Row row) {
    std::vector<u64> left_out{0};
    Error error;
    bool wrong = false;
    for (std::size_t next = 0; next < std::min(left_out.size(), kMostParityChoices); next++) {
        const Row tried = withoutParity(row, left_out[next]);
        auto got = co_await fetchRow(client, tried);
        if (got ? got->computed == 0 : next == 0 || got.code() == Code::Expired) co_return got;
        Result<bool> right = false;
        if (!got) right = got.error();
        const Row used = withoutParity(row, got ? ~got->sources : 0);
        if (got) right = co_await wasWritten(client, used, *got);
        if (right && *right) co_return got;
        wrong = wrong || right.has_value();
        const bool may_pass = right.code() == Code::Unavailable && !tooFewLeft(client, tried.span, &Services::lost);
        if (!right && (may_pass || !wrong)) error = right.error();
        for (u32 i = row.span.geometry.data; got && i < row.span.blocks.size(); i++)
            if (const u64 more = left_out[next] | u64{1} << i; got->sources >> i & 1 && std::ranges::count(left_out, more) == 0)
                left_out.push_back(more);
    }
    if (!wrong) co_return error;
    co_return Error(
        error.code == Code::Unavailable ? error.code : Code::Corrupt,
        "its parity was stored wrongly, so it needs all its data blocks; when they are back, run `skua admin scrub --now`");
}

} // namespace

Task<Result<RowCells>> readRow(Client& client, Row row) {
    if (parityIsKnownRight(row.span)) return fetchRow(client, std::move(row));
    return fetchAndVerify(client, std::move(row));
}

} // namespace skua::client
