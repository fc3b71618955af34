#include "core/data/disk_class.h"

#include <algorithm>
#include "core/base/config.h"
#include "core/base/values.h"

namespace skua {

Result<std::vector<ClassStep>> parseClassSteps(const std::string& text) {
    if (text.find(':') == text.npos) return std::vector<ClassStep>{{.name = text}};
    std::vector<ClassStep> steps;
    for (const std::string& one : splitList(text)) {
        ClassStep step{.name = one};
        if (const auto colon = one.find(':'); colon != one.npos) {
            TRY(step.up_to, parseBytes(one.substr(0, colon)));
            step.name = one.substr(colon + 1);
        }
        if (step.name.empty() || (!steps.empty() && step.up_to <= steps.back().up_to))
            return Error(Code::Invalid, "\"" + text + "\" is not [UP_TO:]CLASS,... with growing sizes, such as 1M:ssd,hdd");
        steps.push_back(std::move(step));
    }
    return steps;
}

std::string classFor(const std::string& text, u64 end) {
    if (text.empty()) return text;
    const auto steps = parseClassSteps(text);
    if (!steps) return text;
    const auto step = std::ranges::find_if(*steps, [end](const ClassStep& s) { return end <= s.up_to; });
    return step == steps->end() ? "" : step->name;
}

Result<std::map<std::string, std::string>> classesOfDisks(const std::string& text, const std::vector<std::string>& dirs) {
    std::map<std::string, std::string> classes; // the empty folder stands for all others
    for (const std::string& one : text.find('=') == text.npos ? std::vector{text} : splitList(text)) {
        const auto equals = one.rfind('=');
        const std::string dir = equals == one.npos ? "" : one.substr(0, equals);
        const std::string name = equals == one.npos ? one : one.substr(equals + 1);
        if (equals != one.npos && std::ranges::count(dirs, dir) == 0)
            return Error(Code::Invalid, "--class names \"" + dir + "\", which --dir does not list; spell it as it is there");
        if (name.size() > kMaxClassName) return Error(Code::Invalid, "--class: \"" + name + "\" is longer than 32 bytes");
        if (!classes.emplace(dir, name).second)
            return Error(Code::Invalid, "--class gives a disk two classes; write DIR=CLASS once for each disk that differs");
    }
    const std::string others = classes[""];
    classes.erase("");
    for (const std::string& dir : dirs) classes.emplace(dir, others);
    return classes;
}

} // namespace skua
