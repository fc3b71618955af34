#include "client/setup/env_file.h"

#include <algorithm>
#include <optional>

namespace skua::setup {

namespace {

bool endsLine(char c) { return c == '\n' || c == '\r'; }
bool separatesWords(char c) { return c == ' ' || c == '\t' || endsLine(c); }

// A character of a value, and what stands for it in the file.
struct Letter {
    char c;
    std::size_t begin, end;
};

std::vector<EnvWord> splitWords(const std::vector<Letter>& value) {
    std::vector<EnvWord> words;
    char quote = 0;
    bool escaped = false, in_word = false;
    for (const Letter& letter : value) {
        const bool separates = !escaped && !quote && separatesWords(letter.c);
        if (!separates && !in_word) words.push_back({{}, letter.begin, letter.end});
        in_word = !separates;
        if (separates) continue;
        words.back().end = letter.end;
        if (escaped) words.back().text += letter.c, escaped = false;
        else if (letter.c == '\\') escaped = true;
        else if (quote && letter.c == quote) quote = 0;
        else if (!quote && (letter.c == '"' || letter.c == '\'')) quote = letter.c;
        else words.back().text += letter.c;
    }
    return words;
}

class EnvReader {
public:
    explicit EnvReader(std::string_view text) : text_(text) {}

    std::optional<EnvEntry> next() {
        while (more() && separatesWords(text_[at_])) at_++;
        if (!more()) return std::nullopt;
        EnvEntry entry;
        entry.begin = at_;
        if (text_[at_] == '#' || text_[at_] == ';') {
            entry.kind = EnvEntry::Kind::kComment;
            while (inLine()) at_ += text_[at_] == '\\' ? 2 : 1;
        } else {
            for (at_++; inLine() && text_[at_] != '=';) at_++;
            if (inLine()) assignment(entry);
        }
        entry.end = std::min(at_, text_.size());
        return entry;
    }

private:
    bool more() const { return at_ < text_.size(); }
    bool inLine() const { return more() && !endsLine(text_[at_]); }
    // The last of the next `length` characters is part of the value.
    void take(std::size_t length) {
        value_.push_back({text_[at_ + length - 1], at_, at_ + length});
        at_ += length;
    }

    void assignment(EnvEntry& entry) {
        entry.kind = EnvEntry::Kind::kAssignment;
        entry.name = text_.substr(entry.begin, at_ - entry.begin);
        while (separatesWords(entry.name.back())) entry.name.pop_back();
        value_.clear();
        for (at_++; inLine();) {
            if (separatesWords(text_[at_])) at_++;
            else if (text_[at_] == '"' || text_[at_] == '\'') entry.open_quote = !quotedPart();
            else plainPart();
        }
        entry.words = splitWords(value_);
    }

    // False: the file ends before the quote is closed.
    bool quotedPart() {
        const char quote = text_[at_++];
        while (more() && text_[at_] != quote) {
            if (quote == '\'' || text_[at_] != '\\') take(1);
            else if (at_ + 1 == text_.size()) at_++;
            else if (text_[at_ + 1] == '\n') at_ += 2;
            else take(std::string_view("\"\\`$").contains(text_[at_ + 1]) ? 2 : 1);
        }
        return at_++ < text_.size();
    }

    void plainPart() {
        std::size_t kept = value_.size(); // blanks at the end are dropped
        while (inLine()) {
            const char c = text_[at_];
            if (c != '\\') take(1);
            else if (at_ + 1 == text_.size() || endsLine(text_[at_ + 1])) at_ += 2;
            else take(2);
            if (!separatesWords(c)) kept = value_.size();
        }
        value_.resize(kept);
    }

    std::string_view text_;
    std::size_t at_ = 0;
    std::vector<Letter> value_;
};

std::string withBackslashes(std::string_view text, std::string_view special) {
    std::string out;
    for (const char c : text) {
        if (special.contains(c)) out += '\\';
        out += c;
    }
    return out;
}

} // namespace

std::vector<EnvEntry> readEnvFile(std::string_view text) {
    std::vector<EnvEntry> entries;
    EnvReader reader(text);
    while (auto entry = reader.next()) entries.push_back(std::move(*entry));
    return entries;
}

std::string envValue(const std::vector<std::string>& words) {
    std::string value;
    for (const std::string& word : words) {
        if (!value.empty()) value += ' ';
        const bool plain = !word.empty() && word.find_first_of(" \t\r\n\"'\\") == word.npos;
        value += plain ? word : "'" + withBackslashes(word, "'\\") + "'";
    }
    return value.contains('\'') ? '"' + withBackslashes(value, "\"\\") + '"' : value;
}

} // namespace skua::setup
