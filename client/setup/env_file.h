// The syntax of systemd's EnvironmentFile=, and how systemd splits a $VARIABLE of ExecStart= into words, both as in systemd 252.
// Every part knows its place in the text, so that a caller can change one word and keep the rest. Pure.
//
//   file    NAME=VALUE, with any blanks around both. A line that begins with # or ; is a comment. CR ends a line, as LF does.
//           A backslash takes the next character literally, or joins the next line, also to a comment.
//           A quote counts only at the beginning of a value, or right after another quoted part. $ means nothing.
//   words   Blanks separate them. Quotes and backslashes that are still in the value protect blanks, and are removed.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace skua::setup {

struct EnvWord {
    std::string text;
    std::size_t begin = 0, end = 0; // in the file
};

// A comment, an assignment, or a line without `=`. It can take several lines.
struct EnvEntry {
    enum class Kind { kComment, kAssignment, kIgnored } kind = Kind::kIgnored;
    std::size_t begin = 0, end = 0; // in the file, without the blanks before it and the line end after it
    std::string name;
    std::vector<EnvWord> words;
    bool open_quote = false; // its value took the rest of the file
};

std::vector<EnvEntry> readEnvFile(std::string_view text);
// What to write after `NAME=`, so that the program gets exactly these words.
std::string envValue(const std::vector<std::string>& words);

} // namespace skua::setup
