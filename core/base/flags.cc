#include "core/base/flags.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <algorithm>
#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include "core/base/man.h"
#include "core/base/spelling.h"
#include "core/base/version.h"

namespace skua {

namespace {

using Apps = std::vector<const CLI::App*>;

Apps commandsOf(const CLI::App* app) {
    return app->get_subcommands([](const CLI::App*) { return true; });
}

// "skua admin set-up"
std::string pathOf(const CLI::App* app) {
    return (app->get_parent() ? pathOf(app->get_parent()) + " " : std::string()) + app->get_name();
}

// CLI11 takes a positional `[a,b]` for a list and drops the brackets. Such words, and those that begin with the mark itself, get
// a mark in front, which every option takes off again.
constexpr char kMark = '\1';

std::string marked(const std::string& word) {
    const bool list = word.size() > 1 && word.front() == '[' && word.back() == ']';
    return list || word.starts_with(kMark) ? kMark + word : word;
}
std::string unmarked(std::string word) {
    if (word.starts_with(kMark)) word.erase(0, 1);
    return word;
}
// Our parsers read each value, and CLI11 gets it in its plainest form. By itself it would read 010 as 8, and accept nan.
template <class Parse>
CLI::Validator readBy(Parse parse) {
    const auto rewrite = [parse](std::string& text) {
        const auto value = parse(unmarked(text));
        if (!value) return value.error().detail;
        text = fmt::format("{}", *value);
        return std::string();
    };
    return CLI::Validator(rewrite, "");
}
Result<i64> signedCount(std::string_view text) {
    const bool negative = text.starts_with('-');
    TRY(const u64 count, parseCount(text.substr(negative), 0, std::numeric_limits<i64>::max()));
    return negative ? -static_cast<i64>(count) : static_cast<i64>(count);
}
const char* typeName(const Unit& unit) { return unit.kind == Unit::Kind::kSize ? "SIZE" : "TIME"; }

std::vector<std::string> allMarked(std::vector<std::string> words) {
    for (std::string& word : words) word = marked(word);
    std::reverse(words.begin(), words.end()); // as CLI11 wants them
    return words;
}

// As people write it: a positional that names several things itself ("SOURCE... DEST") gets no dots more.
std::string shownPositional(const CLI::Option* o) {
    std::string text = o->get_name(true, false);
    if (o->get_items_expected_max() > 1 && text.find("...") == text.npos) text += "...";
    return o->get_required() ? text : "[" + text + "]";
}

class Formatter final : public CLI::Formatter {
public:
    std::string make_option_usage(const CLI::Option* o) const override { return shownPositional(o); }
    // "TEXT ... REQUIRED" says less than the usage above it.
    std::string make_option_opts(const CLI::Option* o) const override {
        return o->get_positional() ? std::string() : CLI::Formatter::make_option_opts(o);
    }
};

std::string usageOf(const CLI::App* app) {
    std::string text = "usage: " + pathOf(app);
    const auto isOption = [&](const CLI::Option* o) { return o->nonpositional() && o != app->get_help_ptr(); };
    if (std::ranges::any_of(app->get_options(), isOption)) text += " [OPTIONS]";
    for (const CLI::Option* o : app->get_options())
        if (o->nonpositional() && o->get_required()) text += " " + o->get_name(false, false) + " " + "VALUE";
    for (const CLI::Option* o : app->get_options())
        if (o->get_positional()) text += " " + shownPositional(o);
    if (!commandsOf(app).empty()) text += " COMMAND";
    return text + "\n`" + pathOf(app) + " --help` explains everything";
}

std::string unknownCommand(const CLI::App* app, const std::string& word) {
    std::vector<std::string> names;
    for (const CLI::App* c : commandsOf(app)) names.push_back(c->get_name());
    const std::string near = nearestName(word, names);
    const std::string path = pathOf(app), group = app->get_parent() ? app->get_name() + " " : "";
    return "unknown command '" + group + word.substr(0, 80) + "'" +
           (near.empty() ? "; `" : "; did you mean '" + group + near + "'? `") + path + " --help` lists them";
}

// The command that the words named, as far as they were understood.
const CLI::App* deepest(const CLI::App* app) {
    while (!app->get_subcommands().empty()) app = app->get_subcommands().back();
    return app;
}

// A misspelt option comes first, because it explains why a required one is missing.
std::string messageOf(const CLI::App* program, const CLI::ParseError& e) {
    std::vector<std::string> names;
    for (const CLI::Option* o : deepest(program)->get_options())
        names.insert(names.end(), o->get_lnames().begin(), o->get_lnames().end());
    for (const std::string& word : program->remaining(true)) {
        if (word == "--") break;
        if (!word.starts_with("--")) continue;
        const std::string name = word.substr(0, word.find('=')), near = nearestName(name.substr(2), names);
        if (!near.empty() && "--" + near != name) return "unknown option '" + name + "'; did you mean '--" + near + "'?";
    }
    std::string text = e.what();
    std::erase(text, kMark);
    return text;
}

// What is wrong with the words that should be commands; empty: nothing, as far as we can see.
std::string commandProblem(const CLI::App* app, const std::vector<std::string>& words) {
    for (const std::string& word : words)
        if (word == "-h" || word == "--help" || word == "--version") return {};
    for (std::size_t i = 0; i < words.size() && !commandsOf(app).empty(); i++) {
        const std::string& word = words[i];
        if (word.size() > 1 && word[0] == '-') {
            const bool lengthy = word.starts_with("--");
            const std::string name = lengthy ? word.substr(0, word.find('=')) : word.substr(0, 2);
            const CLI::Option* o = name == "--" ? nullptr : app->get_option_no_throw(name);
            if (!o) return {}; // said elsewhere
            const bool has_value = lengthy ? word.find('=') != word.npos : word.size() > 2;
            if (o->get_items_expected_max() > 0 && !has_value) i++;
            continue;
        }
        const CLI::App* next = nullptr;
        for (const CLI::App* c : commandsOf(app))
            if (c->get_name() == word) next = c;
        if (!next) return unknownCommand(app, word);
        app = next;
    }
    if (commandsOf(app).empty() || app->get_require_subcommand_min() == 0) return {};
    return "a command is missing; `" + pathOf(app) + " --help` lists them";
}

// The help shows a default that says something: not "", not an empty list.
template <class T>
CLI::Option* addOption(CLI::App* app, const std::string& name, T& to, const std::string& help) {
    CLI::Option* const o = app->add_option(name, to, help)->transform(unmarked);
    return std::is_arithmetic_v<T> || to != T{} ? o->capture_default_str() : o;
}

} // namespace

Flags::Flags(CLI::App* command) : app_(command) {}
Flags::~Flags() = default;

Flags::Flags(const std::string& program, const std::string& description)
    : owned_(std::make_unique<CLI::App>(description, program)), app_(owned_.get()) {
    app_->formatter(std::make_shared<Formatter>()); // commands take it over
    app_->set_version_flag("--version", program + ": " + versionText(), "Print release, protocol and format");
    app_->set_help_flag("-h,--help", "Print this help");
}

void Flags::common(Common& to) {
    option("--config", to.config,
           "Configuration file (default: SKUA_CONFIG, ./skua.conf, ~/.config/skua/skua.conf, /etc/skua/skua.conf)");
    option("--dir", to.dir, "Directory for the data");
    option("--listen", to.listen, "Addresses to listen on, separated by commas; with port 0 the kernel chooses a port");
    option("--registry", to.registry, "Addresses of registry servers, separated by commas");
    option("--domain", to.domain, "Failure domain of this server, such as its rack");
    option("--log-level", to.log_level, "How much to log: debug, info, warn or error");
    option("--log", to.log_file, "Log file, rotated at 5 x 16 MiB (default: stderr)");
}

void Flags::option(const std::string& name, std::string& to, const std::string& help) { addOption(app_, name, to, help); }
void Flags::option(const std::string& name, u64& to, const std::string& help) {
    addOption(app_, name, to, help)->transform(readBy([](const std::string& text) { return parseCount(text); }));
}
void Flags::option(const std::string& name, u32& to, const std::string& help) {
    addOption(app_, name, to, help)->transform(readBy([](const std::string& text) { return parseCount(text, 0, ~u32{0}); }));
}
void Flags::option(const std::string& name, i64& to, const std::string& help) {
    addOption(app_, name, to, help)->transform(readBy(signedCount));
}
void Flags::option(const std::string& name, u64& to, const Unit& unit, const std::string& help) {
    const auto parse = [unit](const std::string& text) { return parseWhole(text, unit); };
    addOption(app_, name, to, help)->type_name(typeName(unit))->transform(readBy(parse));
}
void Flags::option(const std::string& name, double& to, const std::string& help) {
    addOption(app_, name, to, help)->type_name(typeName(kInSeconds))->transform(readBy(parseSeconds));
}
void Flags::option(const std::string& name, std::vector<std::string>& to, const std::string& help) {
    addOption(app_, name, to, help)->delimiter(',')->expected(1)->take_all()->allow_extra_args(false);
}
void Flags::repeated(const std::string& name, std::vector<std::string>& to, const std::string& help) {
    addOption(app_, name, to, help)->expected(1)->take_all()->allow_extra_args(false);
}
void Flags::flag(const std::string& name, bool& to, const std::string& help) {
    app_->add_flag(name, to, help)->transform(readBy(parseSwitch));
}
void Flags::positional(const std::string& name, std::string& to, const std::string& help, bool required) {
    app_->add_option(name, to, help)->required(required)->transform(unmarked);
}
void Flags::positional(const std::string& name, std::vector<std::string>& to, const std::string& help, bool required) {
    app_->add_option(name, to, help)->required(required)->transform(unmarked);
}

void Flags::require(const std::string& name) { app_->get_option(name)->required(); }

void Flags::example(const std::string& text) {
    examples_ += (examples_.empty() ? "" : "\n  ") + text;
    showFooter();
}
void Flags::note(const std::string& text) {
    notes_ = text;
    showFooter();
}
void Flags::showFooter() {
    std::string text = notes_;
    if (!examples_.empty()) text += (text.empty() ? "" : "\n\n") + ("Example:\n  " + examples_);
    app_->footer(text);
}

Flags& Flags::command(const std::string& name, const std::string& help) {
    return *commands_.emplace_back(new Flags(app_->add_subcommand(name, help)));
}

void Flags::requireCommand() { app_->require_subcommand(1); }
bool Flags::chosen() const { return app_->parsed(); }
bool Flags::given(const std::string& name) const { return app_->count(name) > 0; }

std::vector<FlagInfo> Flags::describe() const {
    std::vector<FlagInfo> all;
    for (const CLI::Option* o : static_cast<const CLI::App*>(app_)->get_options()) {
        if (o == app_->get_help_ptr()) continue;
        const bool positional = o->get_positional() && !o->nonpositional();
        all.push_back({.name = o->get_name(positional, true),
                       .help = o->get_description(),
                       .fallback = o->get_default_str(),
                       .positional = positional,
                       .takes_value = o->get_items_expected_max() > 0,
                       .required = o->get_required(),
                       .many = o->get_items_expected_max() > 1});
    }
    return all;
}

ManPage Flags::page() const {
    ManPage page;
    page.title = page.command = pathOf(app_);
    page.help = app_->get_description();
    page.flags = describe();
    page.notes = notes_;
    page.example = examples_;
    for (const auto& c : commands_) page.commands.push_back(c->page());
    return page;
}

void Flags::parse(int argc, char** argv) {
    if (argc == 2 && std::string_view(argv[1]) == "--man-page") { // for make install
        ManPage page = this->page();
        while (page.help.ends_with('.')) page.help.pop_back();
        page.section = 8;
        page.may_be_interrupted = false;
        std::fputs(manText(page).c_str(), stdout);
        std::exit(std::fflush(stdout) == 0 ? 0 : 1);
    }
    const std::vector<std::string> words(argv + 1, argv + argc);
    std::string wrong = commandProblem(app_, words);
    if (wrong.empty()) {
        try {
            app_->parse(allMarked(words));
            return;
        } catch (const CLI::ParseError& e) {
            if (e.get_exit_code() == 0) std::exit(app_->exit(e)); // prints help or version
            wrong = messageOf(app_, e) + "\n" + usageOf(deepest(app_));
        }
    }
    std::fprintf(stderr, "%s: %s\n", app_->get_name().c_str(), wrong.c_str());
    std::exit(2);
}

Result<> Flags::tryParse(std::vector<std::string> arguments) {
    if (const std::string wrong = commandProblem(app_, arguments); !wrong.empty()) return Error(Code::Invalid, wrong);
    try {
        app_->parse(allMarked(std::move(arguments)));
    } catch (const CLI::ParseError& e) { return Error(Code::Invalid, messageOf(app_, e)); }
    return Ok{};
}

bool raiseFileLimit() {
    rlimit r{};
    if (getrlimit(RLIMIT_NOFILE, &r) != 0) return false;
    r.rlim_cur = r.rlim_max;
    return setrlimit(RLIMIT_NOFILE, &r) == 0;
}

} // namespace skua
