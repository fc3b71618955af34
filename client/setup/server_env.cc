#include "client/setup/server_env.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/check.h"
#include "core/base/config.h"
#include "core/base/spelling.h"

namespace skua::setup {

namespace {

constexpr const char* kNewEnv =
    "# The options of this machine's servers. `skua setup` writes this file, and keeps what you add to a line.\n"
    "REGISTRY_OPTIONS=\nCDC_OPTIONS=\nSHARD_OPTIONS=\nBLOCKS_OPTIONS=\n";
constexpr std::array kVariables = {"REGISTRY_OPTIONS", "CDC_OPTIONS", "SHARD_OPTIONS", "BLOCKS_OPTIONS", "S3_OPTIONS"};
constexpr std::string_view kNameLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
constexpr std::size_t kLongestQuote = 30; // of the file, in a message

const char* variableFor(Service service) { return kVariables[static_cast<std::size_t>(service)]; }
bool isFlag(const std::string& word, const std::string& flag) { return word == flag || word.starts_with(flag + "="); }
std::ptrdiff_t timesGiven(const EnvEntry& entry, const std::string& flag) {
    return std::ranges::count_if(entry.words, [&](const EnvWord& word) { return isFlag(word.text, flag); });
}

// Of several assignments the last one counts.
const EnvEntry* inForce(const std::vector<EnvEntry>& entries, const std::string& name) {
    const auto found = std::find_if(entries.rbegin(), entries.rend(), [&](const EnvEntry& entry) { return entry.name == name; });
    return found == entries.rend() ? nullptr : &*found;
}

std::string atLine(std::string_view text, std::size_t offset, const std::string& why) {
    std::size_t line = 1;
    for (std::size_t i = 0; i < offset; i++) line += text[i] == '\n' || (text[i] == '\r' && text.substr(i + 1, 1) != "\n");
    return fmt::format("line {}: {}", line, why);
}

// Words that no server starts with. A disk that is named in such a way would be overlooked.
std::string wordsObjection(std::string_view text, const EnvEntry& entry) {
    bool may_be_value = false;
    for (const EnvWord& word : entry.words) {
        const std::string shown = word.text.substr(0, kLongestQuote), name = word.text.substr(0, word.text.find('='));
        const bool flag = name.starts_with("--") && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == name.npos;
        const bool command = word.text == "run" && &word == &entry.words.front(); // skua-blocks run
        if (word.text.starts_with('$') || word.text.contains("${"))
            return atLine(text, word.begin, "systemd does not replace variables such as " + shown + "; write the value itself");
        if (word.text == "#" || (word.text.starts_with('#') && !may_be_value))
            return atLine(text, word.begin, "systemd passes this comment to the server; move it to a line above " + entry.name);
        if (!flag && !command && (!may_be_value || word.text.starts_with("--")))
            return atLine(text, word.begin,
                          "\"" + shown + "\" is neither an option nor its value; write lists without blanks: a,b");
        may_be_value = flag && name == word.text;
    }
    for (const char* flag : {"--dir", "--name", "--domain"})
        if (timesGiven(entry, flag) > 1)
            return atLine(text, entry.begin, fmt::format("{} is given twice; give it once, as in --dir /data/0,/data/1", flag));
    return {};
}

// What systemd would read in another way than its author meant.
std::string entryObjection(std::string_view text, const EnvEntry& entry, const std::vector<EnvEntry>& all) {
    const std::string_view source = text.substr(entry.begin, entry.end - entry.begin);
    const auto here = [&](const std::string& why) { return atLine(text, entry.begin, why); };
    if (entry.open_quote) return here("a quote is not closed");
    if (entry.kind == EnvEntry::Kind::kComment) {
        const auto second = source.find('\n');
        for (const EnvEntry& hidden : readEnvFile(second == source.npos ? "" : source.substr(second)))
            if (std::ranges::count(kVariables, hidden.name))
                return here("this comment ends with a backslash, which hides " + hidden.name +
                            " from systemd; remove the backslash");
        return {};
    }
    if (source.starts_with("\xef\xbb\xbf")) {
        const auto rest = readEnvFile(source.substr(3));
        if (rest.empty() || rest.front().kind == EnvEntry::Kind::kComment) return {};
        return here("systemd ignores this line, because it begins with a byte-order mark; save the file without the mark");
    }
    if (entry.kind == EnvEntry::Kind::kIgnored || entry.name.find_first_not_of(kNameLetters) != entry.name.npos)
        return here("systemd ignores this line; write NAME=VALUE without `export`, and continue a line with \\ and LF, not CRLF");
    if (!std::ranges::count(kVariables, entry.name)) {
        if (timesGiven(entry, "--dir") == 0) return {};
        std::vector<std::string> known;
        for (const Service service : kServices) known.push_back(serviceName(service) + "_options");
        const auto near = std::ranges::find(known, nearestName(entry.name, known));
        if (near == known.end() || inForce(all, kVariables[near - known.begin()])) return {};
        return here(fmt::format("no server reads {}; did you mean {}?", entry.name, kVariables[near - known.begin()]));
    }
    const EnvEntry& last = *inForce(all, entry.name);
    if (&last == &entry) return wordsObjection(text, entry);
    if (timesGiven(entry, "--dir") == 0 || timesGiven(last, "--dir") > 0) return {};
    return atLine(text, last.begin, "this replaces the earlier " + entry.name + ", and has no --dir; make one line of both");
}

} // namespace

std::string serviceName(Service service) {
    return std::array{"registry", "cdc", "shard", "blocks", "s3"}[static_cast<std::size_t>(service)];
}
std::string programOf(Service service) { return "skua-" + serviceName(service); }

ServerEnv::ServerEnv() : ServerEnv(kNewEnv) {}

ServerEnv::ServerEnv(std::string text) : text_(std::move(text)), entries_(readEnvFile(text_)) {
    for (const Service service : kServices)
        if (const EnvEntry* entry = inForce(entries_, variableFor(service)))
            for (const EnvWord& word : entry->words) options_[static_cast<std::size_t>(service)].push_back(word.text);
}

ServerEnv ServerEnv::parse(std::string_view text) { return text.empty() ? ServerEnv() : ServerEnv(std::string(text)); }

std::string ServerEnv::objection() const {
    if (const auto zero = text_.find('\0'); zero != text_.npos)
        return atLine(text_, zero, "systemd cannot read a file with NUL bytes, such as UTF-16; save it as UTF-8");
    for (const EnvEntry& entry : entries_)
        if (std::string why = entryObjection(text_, entry, entries_); !why.empty()) return why;
    return {};
}

std::vector<std::string> ServerEnv::values(Service service, const std::string& flag) const {
    const auto& words = options(service);
    std::vector<std::string> out;
    for (std::size_t i = 0; i < words.size(); i++) {
        if (!isFlag(words[i], flag)) continue;
        if (words[i] != flag) out.push_back(words[i].substr(flag.size() + 1));
        else if (i + 1 < words.size() && !words[i + 1].starts_with("--")) out.push_back(words[i + 1]);
    }
    return out;
}

std::string ServerEnv::get(Service service, const std::string& flag) const {
    const auto all = values(service, flag);
    return all.empty() ? std::string() : all.front();
}

std::vector<std::string> ServerEnv::list(Service service, const std::string& flag) const {
    std::vector<std::string> out;
    for (const std::string& value : values(service, flag))
        for (std::string& one : splitList(value)) out.push_back(std::move(one));
    return out;
}

bool ServerEnv::given(Service service, const std::string& flag) const {
    return std::ranges::any_of(options(service), [&](const std::string& word) { return isFlag(word, flag); });
}

void ServerEnv::set(Service service, const std::string& flag, const std::string& value) {
    const auto& words = options(service);
    const auto found = std::ranges::find_if(words, [&](const std::string& word) { return isFlag(word, flag); });
    const auto at = static_cast<std::size_t>(found - words.begin());
    if (at == words.size()) splice(service, at, 0, value.empty() ? std::vector{flag} : std::vector{flag, value});
    else if (words[at] != flag) splice(service, at, 1, {flag + "=" + value});
    else if (!value.empty()) splice(service, at + 1, at + 1 < words.size() && !words[at + 1].starts_with("--"), {value});
}

void ServerEnv::clear(Service service, const std::string& flag) {
    const auto& words = options(service);
    const auto found = std::ranges::find(words, flag);
    if (found != words.end()) splice(service, static_cast<std::size_t>(found - words.begin()), 1, {});
}

// Whether a change in place is right depends on the quotes around it. So each way is read back, the smallest change first.
void ServerEnv::splice(Service service, std::size_t at, std::size_t removed, const std::vector<std::string>& added) {
    auto wanted = options_;
    auto& words = wanted[static_cast<std::size_t>(service)];
    const auto place = words.begin() + static_cast<std::ptrdiff_t>(at);
    words.insert(words.erase(place, place + static_cast<std::ptrdiff_t>(removed)), added.begin(), added.end());
    if (wanted == options_) return;

    const auto replaced = [&](std::size_t begin, std::size_t end, const std::string& with) {
        return text_.substr(0, begin) + with + text_.substr(end);
    };
    const std::string line = variableFor(service) + ("=" + envValue(words)), end = text_.contains("\r\n") ? "\r\n" : "\n";
    std::vector<std::string> ways;
    if (const EnvEntry* entry = inForce(entries_, variableFor(service))) {
        if (removed > 0) ways.push_back(replaced(entry->words[at].begin, entry->words[at + removed - 1].end, envValue(added)));
        else if (at > 0) ways.push_back(replaced(entry->words[at - 1].end, entry->words[at - 1].end, " " + envValue(added)));
        ways.push_back(replaced(entry->begin, entry->end, line));
    }
    ways.push_back(text_ + (text_.ends_with('\n') ? "" : end) + line + end);
    ways.push_back(text_ + end + end + line + end); // the file ended with a backslash
    for (std::string& way : ways)
        if (ServerEnv changed(std::move(way)); changed.options_ == wanted) {
            *this = std::move(changed);
            return;
        }
    CHECK(!objection().empty());
}

} // namespace skua::setup
