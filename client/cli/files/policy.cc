// policy get and set: how what is below a directory is stored.
#include "client/tree/policy.h"
#include <fmt/format.h>
#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>
#include "client/cli/admin/admin.h"
#include "client/cli/all.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"
#include "core/base/spelling.h"
#include "core/data/disk_class.h"
#include "core/data/geometry.h"

namespace skua::cli {

namespace {

constexpr const char* kQuotaTooEarly =
    "the quota is stored, but has no effect yet; set it again when `skua admin upgrade` shows level 5 or higher\n";

struct PolicyFlags {
    std::string path;
    std::vector<std::string> settings;
    bool json = false, force = false;
};

// "1M:1+2,4+2": spans up to 1 MiB in 3 copies, longer ones as 4 data and 2 parity blocks.
Result<std::vector<SchemeStep>> parseScheme(const std::string& text) {
    std::vector<SchemeStep> steps;
    for (const std::string& one : splitList(text)) {
        SchemeStep& step = steps.emplace_back();
        step.up_to = kMaxSpan;
        const auto colon = one.find(':');
        if (colon != one.npos) { TRY(step.up_to, parseBytes(one.substr(0, colon))); }
        const std::string blocks = colon == one.npos ? one : one.substr(colon + 1);
        const auto plus = blocks.find('+');
        const auto data = parseCount(blocks.substr(0, plus), 0, kMaxData);
        const auto parity = parseCount(plus == blocks.npos ? "" : blocks.substr(plus + 1), 0, kMaxParity);
        if (!data || !parity) return Error(Code::Invalid, "\"" + one + "\" is not [UP_TO:]DATA+PARITY, as 4+2 or 1M:1+2");
        step.data = static_cast<u8>(*data);
        step.parity = static_cast<u8>(*parity);
    }
    return steps;
}

std::string schemeText(const std::vector<SchemeStep>& steps, std::string (*size)(u64)) {
    std::string out;
    for (const SchemeStep& s : steps)
        out += fmt::format("{}{}{}+{}", out.empty() ? "" : ",", s.up_to < kMaxSpan ? size(s.up_to) + ":" : "", s.data, s.parity);
    return out;
}

Result<u64> parseCommit(const std::string& text) {
    if (text == "close") return kCommitOnClose;
    if (text == "appends") return kCommitAppends;
    const auto ns = parseDuration(text);
    if (ns && *ns >= kSecond && *ns <= kDay) return ns;
    return Error(Code::Invalid, "\"" + text + "\" is not close, appends, or a time from 1s to 1d");
}

std::string commitText(u64 commit) {
    return commit == kCommitOnClose ? "close" : commit == kCommitAppends ? "appends" : durationText(commit);
}

// Returns the value as it was understood, with its unit. An empty value is inherited again.
Result<std::string> setValue(Policy& policy, const std::string& key, const std::string& value) {
    const bool none = value.empty();
    const std::string inherited = "(inherited)", unlimited = "(no limit of its own)";
    if (key == "scheme") {
        TRY(policy.scheme, parseScheme(value));
        return policy.scheme.empty() ? inherited : schemeText(policy.scheme, bytesText);
    }
    if (key == "class") {
        TRY_OK(parseClassSteps(value));
        policy.disk_class = value;
        return none ? inherited : value;
    }
    if (key == "retention") {
        TRY(const u64 ns, parseDuration(none ? "0" : value));
        policy.retention = none ? 0 : ns + 1;
        return none ? inherited : durationText(ns);
    }
    if (key == "commit") {
        TRY(policy.commit, none ? Result<u64>(u64{0}) : parseCommit(value));
        return none ? inherited : commitText(policy.commit);
    }
    if (key == "quota_entries") {
        TRY(policy.quota_entries, parseLargeCount(none ? "0" : value));
        return policy.quota_entries == 0 ? unlimited : std::to_string(policy.quota_entries);
    }
    TRY(const u64 bytes, parseBytes(none ? "0" : value));
    if (key == "inline") {
        if (bytes > kMaxInline) return Error(Code::Invalid, "at most 64K");
        policy.inline_most = none ? 0 : static_cast<u32>(bytes) + 1;
        return none ? inherited : bytesText(bytes);
    }
    if (key == "cell" || key == "span") {
        if (bytes > kMaxSpan) return Error(Code::Invalid, "at most 512M");
        (key == "cell" ? policy.cell : policy.span) = static_cast<u32>(bytes);
        return bytes == 0 ? inherited : bytesText(bytes);
    }
    policy.quota_bytes = bytes;
    return bytes == 0 ? unlimited : bytesText(bytes);
}

// Returns the setting as it was understood: "retention=30s" for "retention=30".
Result<std::string> apply(Policy& policy, const std::string& setting) {
    const auto equals = setting.find('=');
    if (equals == setting.npos) return Error(Code::Invalid, "\"" + setting + "\" is not a setting; write KEY=VALUE");
    const std::string key = setting.substr(0, equals);
    const std::vector<std::string> keys = {"scheme", "cell",  "span",        "inline",        "retention",
                                           "class",  "quota", "quota_bytes", "quota_entries", "commit"};
    if (std::ranges::count(keys, key) == 0) {
        const std::string hint = didYouMean(key, keys);
        return Error(Code::Invalid, "\"" + key + "\" is unknown" + (hint.empty() ? "; use" : hint + " Use") +
                                        " scheme, cell, span, inline, retention, commit, class, quota or quota_entries");
    }
    TRY(const std::string understood, ofOption(key, setValue(policy, key, setting.substr(equals + 1))));
    return key + "=" + understood;
}

nlohmann::json json(const Policy& p) {
    nlohmann::json out = nlohmann::json::object();
    for (const SchemeStep& s : p.scheme) out["scheme"].push_back({{"up_to", s.up_to}, {"data", s.data}, {"parity", s.parity}});
    if (p.cell) out["cell"] = p.cell;
    if (p.span) out["span"] = p.span;
    if (p.inline_most) out["inline"] = p.inline_most - 1;
    if (p.retention) out["retention_s"] = (p.retention - 1) / kSecond;
    if (p.commit) out["commit"] = commitText(p.commit);
    if (!p.disk_class.empty()) out["class"] = p.disk_class;
    if (p.quota_bytes) out["quota_bytes"] = p.quota_bytes;
    if (p.quota_entries) out["quota_entries"] = p.quota_entries;
    return out;
}

std::string text(const Policy& p) {
    const std::string scheme = schemeText(p.scheme, [](u64 bytes) { return std::to_string(bytes); });
    std::string out;
    if (!scheme.empty()) out += "  scheme=" + scheme + "\n";
    if (p.cell) out += "  cell=" + std::to_string(p.cell) + "\n";
    if (p.span) out += "  span=" + std::to_string(p.span) + "\n";
    if (p.inline_most) out += "  inline=" + std::to_string(p.inline_most - 1) + "\n";
    if (const u64 ns = p.retention - 1; p.retention)
        out += "  retention=" + (ns % kSecond ? durationText(ns) : std::to_string(ns / kSecond) + "s") + "\n";
    if (p.commit) out += "  commit=" + commitText(p.commit) + "\n";
    if (!p.disk_class.empty()) out += "  class=" + p.disk_class + "\n";
    if (p.quota_bytes) out += "  quota_bytes=" + std::to_string(p.quota_bytes) + "\n";
    if (p.quota_entries) out += "  quota_entries=" + std::to_string(p.quota_entries) + "\n";
    return out.empty() ? "  nothing\n" : out;
}

Task<Result<>> get(FileSystem& fs, std::string path, bool as_json) {
    CO_TRY(client::DirectoryPolicy policy, co_await client::policyAt(fs.metadata(), path));
    Policy& resolved = policy.resolved;
    if (resolved.commit == 0) resolved.commit = std::max(fs.client().cluster.defaultPolicy().commit, kCommitOnClose);
    nlohmann::json out;
    std::string usage;
    if (!resolved.quota_root.none()) {
        CO_TRY(const client::QuotaUse quota, co_await client::quotaUse(fs.metadata(), resolved.quota_root));
        resolved.quota_bytes = quota.bytes_most;
        resolved.quota_entries = quota.entries_most;
        out["quota"] = {{"used_bytes", quota.bytes}, {"used_entries", quota.entries}};
        usage = fmt::format("used of the quota{}:\n  bytes={} ({})\n  entries={}\n",
                            resolved.quota_root == policy.dir ? "" : ", which is set on a directory above", quota.bytes,
                            humanBytes(quota.bytes), quota.entries);
    } else if (resolved.quota_bytes != 0 || resolved.quota_entries != 0) {
        usage = kQuotaTooEarly;
    }
    out["own"] = json(policy.own);
    out["resolved"] = json(resolved);
    if (as_json) print(out);
    else print("set here:\n" + text(policy.own) + "in force:\n" + text(resolved) + usage);
    co_return Ok{};
}

// Why this cluster cannot keep what a scheme promises; empty: it can.
std::string tooWide(Client& client, const std::vector<SchemeStep>& scheme) {
    std::set<std::string> domains;
    for (const auto& [id, disk] : client.cluster.services())
        if (disk.state != registry::DiskState::kRemoved && disk.state != registry::DiskState::kDead) domains.insert(disk.domain);
    for (const SchemeStep& s : scheme) {
        const std::size_t wanted = std::size_t{s.data} + s.parity;
        if (wanted <= domains.size()) continue;
        const bool some = domains.size() > s.data; // as a writer
        return fmt::format(
            "{}+{} needs {} failure domains, but there are {}, so {}; --force sets it anyway, if you will add more", s.data,
            s.parity, wanted, domains.size(), some ? "files would miss blocks" : "no file could be written");
    }
    return "";
}

// Returns a line for each class that has too few failure domains for the spans that the policy sends there.
std::string narrowClasses(Client& client, const Policy& policy) {
    const auto steps = parseClassSteps(policy.disk_class);
    std::string lines;
    if (policy.disk_class.empty() || !steps) return lines;
    for (const ClassStep& step : *steps) {
        std::set<std::string> domains;
        for (const Candidate& disk : client.services.candidates())
            if (disk.disk_class == step.name && disk.writable) domains.insert(disk.domain);
        const Geometry g = geometry::choose(policy, std::clamp<u64>(step.up_to, 1, geometry::maxSpan(policy)));
        if (domains.size() < g.blocks())
            lines += fmt::format(
                "{}+{} needs {} failure domains, but {} have a disk of class {}, so other disks get blocks, too; "
                "`skua status -v` shows the classes\n",
                g.data, g.parity, g.blocks(), domains.size(), shownName(step.name));
    }
    return lines;
}

// The root has its own span from the start. Unless somebody has chosen another one, the span follows the scheme.
void adjustSpan(Policy& own, const Policy& before, const std::vector<std::string>& settings) {
    const auto usualSpan = [](Policy policy) {
        policy.span = 0;
        return policy.scheme.empty() ? 0 : geometry::maxSpan(policy);
    };
    const bool named = std::ranges::any_of(settings, [](const std::string& one) { return one.starts_with("span="); });
    if (!named && before.span == usualSpan(before)) own.span = usualSpan(own);
}

Task<Result<>> set(Client& client, std::string path, std::vector<std::string> settings, bool as_json, bool force) {
    CO_TRY(const client::DirectoryPolicy policy, co_await client::policyAt(client.metadata, path));
    const InodeId dir = policy.dir;
    Policy own = policy.own;
    std::string what;
    for (const std::string& one : settings) {
        CO_TRY(const std::string understood, apply(own, one));
        what += (what.empty() ? " " : ", ") + understood;
    }
    std::string why = geometry::objection(own);
    const bool other = !(own.scheme == policy.own.scheme);
    if (why.empty() && other && dir == kRoot) adjustSpan(own, policy.own, settings);
    if (why.empty() && other && !force) why = tooWide(client, own.scheme);
    if (!why.empty()) co_return client::pathError(Code::Invalid, path + ": " + why);
    const bool names_quota = std::ranges::any_of(settings, [](const std::string& one) { return one.starts_with("quota"); });
    bool enforced = false;
    if (names_quota) enforced = co_await client::shardsKnowQuotas(client);
    const bool limited = own.quota_bytes != 0 || own.quota_entries != 0;
    if (enforced) own.quota_root = limited ? dir : InodeId{};
    CO_TRY_AT(path, auto changed, co_await client::setPolicy(client.metadata, dir, own, enforced));
    if (as_json) {
        print(nlohmann::json{{"directories", changed}});
        co_return Ok{};
    }
    const bool about_layout = std::ranges::any_of(settings, [](const std::string& one) {
        return !one.starts_with("commit=") && !one.starts_with("retention=") && !one.starts_with("quota");
    });
    const char* const when = about_layout ? "for new files " : enforced && settings.size() == 1 ? "" : "from now on ";
    print(fmt::format("{}:{}; holds {}in {} director{}\n", shownName(path), what, when, changed, changed == 1 ? "y" : "ies"));
    if (names_quota && limited && !enforced) print(kQuotaTooEarly);
    if (!own.disk_class.empty() && own.disk_class != policy.own.disk_class)
        print(narrowClasses(client, geometry::inherit(own, geometry::inherit(policy.resolved, client.cluster.defaultPolicy()))));
    co_return Ok{};
}

Result<int> runSet(const Settings& settings, const PolicyFlags& o) {
    TRY(const std::string path, remotePath(o.path));
    Policy check;
    for (const auto& one : o.settings) TRY_OK(apply(check, one));
    const auto change = [&](Client& client) { return set(client, path, o.settings, o.json, o.force); };
    // The root's policy is that of the whole cluster. For a confined key, / is only its volume.
    const bool top = (std::filesystem::path("/") / path).lexically_normal() == "/";
    return withProcess(settings, [&](client::Process& process) {
        if (!top || process.client().metadata.root() != kRoot) return withClient(process, change);
        return withClusterKey(process, [&](Client& client, net::Pool&) { return change(client); });
    });
}

} // namespace

void addPolicy(Commands& all) {
    auto o = std::make_shared<PolicyFlags>();
    Flags& g = all.add("policy get", "Shows how files in a directory are stored", "skua policy get /photos", [&all, o] {
        return forPath(all.settings, o->path, [&](FileSystem& fs, std::string path) { return get(fs, path, o->json); });
    });
    g.positional("DIR", o->path, "Directory in SkuaFS");
    g.flag("--json", o->json, "Print JSON");
    Flags& s =
        all.add("policy set", "Changes how new files in a directory are stored",
                "skua policy set /photos scheme=64K:1+2,4+2 retention=30d", [&all, o] { return runSet(all.settings, *o); });
    s.positional("DIR", o->path, "Directory in SkuaFS");
    s.positional("KEY=VALUE", o->settings,
                 "scheme, cell, span, inline, retention, commit, class, quota (bytes), quota_entries; an empty value inherits it "
                 "from the parent");
    s.flag("--force", o->force, "Set the scheme even if it needs more failure domains than there are");
    s.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
