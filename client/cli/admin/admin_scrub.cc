// admin scrub --now: reads a whole disk at once.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/admin/check/scrub.h"
#include "client/cli/admin/admin.h"
#include "client/cli/progress.h"

namespace skua::cli {

namespace {

Task<Result<>> scrubAll(Client& client, net::Pool& pool, std::string text, std::vector<admin::Scrubbed>& all) {
    CO_TRY(all, co_await admin::disksToScrub(client, text));
    Progress progress(client.clock);
    progress.counted = "blocks";
    for (const admin::Scrubbed& s : all) progress.bytes_total += s.expected_bytes;
    const std::function<void(u64, u64)> count = [&](u64 blocks, u64 bytes) { progress.files += blocks, progress.bytes += bytes; };
    progress.start();
    Result<> done = Ok{};
    for (admin::Scrubbed& s : all)
        if (done) done = co_await admin::scrub(client, pool, s, count);
    co_await progress.stop();
    co_return done;
}

int show(const std::vector<admin::Scrubbed>& all, bool as_json) {
    bool fine = true;
    nlohmann::json json = nlohmann::json::array();
    for (const admin::Scrubbed& s : all) {
        fine = fine && s.damaged.size() + s.missing + s.wrong_parity == 0;
        if (as_json) {
            json.push_back({{"disk", s.disk.row.id.value},
                            {"blocks", s.blocks},
                            {"bytes", s.bytes},
                            {"damaged", s.damaged.size()},
                            {"missing", s.missing},
                            {"wrong_parity", s.wrong_parity},
                            {"unchecked_spans", s.unchecked}});
            continue;
        }
        std::string text = fmt::format("{}: {} blocks read, {}", s.disk.text, s.blocks, humanBytes(s.bytes));
        if (s.damaged.size() + s.missing == 0) text += "; all blocks are there, and whole\n";
        else text += fmt::format("; {} damaged, {} missing\n", s.damaged.size(), s.missing);
        if (s.wrong_parity > 0)
            text += fmt::format("  a client has stored {} wrong parity blocks of its files\n", s.wrong_parity);
        if (s.unchecked > 0)
            text += fmt::format(
                "  the parity of {} spans was not checked: a disk with their data is missing, or the cluster is below level 12\n",
                s.unchecked);
        if (s.wrong_parity + s.unchecked == 0) text += "  the parity of its files is right\n";
        print(text);
    }
    if (as_json) print(json);
    else if (!fine) print("The cluster writes these blocks again from the others of their files; `skua status` shows it.\n");
    return fine ? kFine : kFailed;
}

} // namespace

void addAdminScrub(Commands& all) {
    struct Options {
        std::string disk;
        bool now = false, json = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("admin scrub", "Reads all blocks of a disk and verifies them", "skua admin scrub --now 3", [&all, o] {
        if (!o->now) return usage("servers read all their blocks in the background; --now reads those of one disk at once");
        std::vector<admin::Scrubbed> found;
        const int code =
            withClusterKey(all.settings, [&](Client& client, net::Pool& pool) { return scrubAll(client, pool, o->disk, found); });
        return code == kFine ? show(found, o->json) : code;
    });
    f.positional("DISK", o->disk, "Its number, as in `skua admin servers`; or a server: all its disks");
    f.flag("--now", o->now, "Read it at once, as fast as the disk allows");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
