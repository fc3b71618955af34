// bench io --plot: a row for each workload, with its rate beside the raw disk's and its latencies on a logarithmic axis.
#include <cmath>
#include "client/cli/bench/bench_io.h"

namespace skua::cli {
namespace {

constexpr double kPlotWidth = 980, kPlotTop = 96, kRowHeight = 50; // pixels
constexpr double kBarsLeft = 150, kBarsWidth = 240, kAxisLeft = 590, kAxisWidth = 350;
constexpr const char *kOurColor = "#1f6fb2", *kRawColor = "#b4bcc4";
constexpr struct {
    double share, radius;
    const char *label, *color;
} kPercentileMarks[] = {{0.5, 7, "median", kOurColor}, {0.95, 5, "95 %", "#e69f00"}, {0.99, 3.5, "99 %", "#a8201a"}};

struct Svg {
    std::string body;
    void text(double x, double y, std::string_view words, std::string_view style = "") {
        body += fmt::format("<text x='{:.1f}' y='{:.1f}' {}>{}</text>\n", x, y, style, words);
    }
    void box(double x, double y, double width, double height, std::string_view color) {
        body +=
            fmt::format("<rect x='{:.1f}' y='{:.1f}' width='{:.1f}' height='{:.1f}' fill='{}'/>\n", x, y, width, height, color);
    }
    void dot(double x, double y, double radius, std::string_view color) {
        body += fmt::format("<circle cx='{:.1f}' cy='{:.1f}' r='{}' fill='{}'/>\n", x, y, radius, color);
    }
};

void drawRates(Svg& svg, const std::vector<IoResult>& results) {
    const bool compared = results.front().raw_ops_per_s > 0;
    svg.text(kBarsLeft, kPlotTop - 16, compared ? "Rate (each row has its own scale)" : "Rate", "font-weight='bold'");
    for (double y = kPlotTop; const IoResult& result : results) {
        const auto rate = [&](double ops) {
            if (result.name != "write" && result.name != "read") return fmt::format("{:.0f} ops/s", ops);
            return fmt::format("{:.0f} MB/s", ops * static_cast<double>(result.size) / 1e6);
        };
        const auto bar = [&](double top, double ops, const char* color, const std::string& remark) {
            const double width = std::max(1.0, kBarsWidth * ops / std::max(result.ops_per_s, result.raw_ops_per_s));
            svg.box(kBarsLeft, top, width, 15, color);
            svg.text(kBarsLeft + width + 6, top + 12, rate(ops) + remark);
        };
        svg.text(24, y + 21, result.name, "font-weight='bold'");
        svg.text(24, y + 38, humanBytes(result.size), "fill='#666'");
        if (compared) {
            bar(y + 9, result.ops_per_s, kOurColor, fmt::format(" ({:.2g} × raw)", result.ops_per_s / result.raw_ops_per_s));
            bar(y + 26, result.raw_ops_per_s, kRawColor, " raw disk");
        } else {
            svg.text(kBarsLeft, y + 29, rate(result.ops_per_s));
        }
        y += kRowHeight;
    }
}

void drawLatencies(Svg& svg, std::vector<IoResult>& results, double bottom) {
    const auto power = [](IoResult& result, double share) {
        return std::log10(std::max(1.0, result.latencies.percentile(share)));
    };
    int low = 2, high = 3; // the axis covers these powers of ten, in microseconds
    for (IoResult& result : results) {
        low = std::min(low, static_cast<int>(power(result, 0.5)));
        high = std::max(high, static_cast<int>(power(result, 0.99)) + 1);
    }
    const auto x = [&](double at) { return kAxisLeft + kAxisWidth * (at - low) / (high - low); };
    for (int at = low; at <= high; at++) {
        svg.box(x(at), kPlotTop, 1, bottom - kPlotTop, "#d8dce0");
        svg.text(x(at), bottom + 18, fmt::format("{:g}", std::pow(10, at - 3)), "text-anchor='middle'");
    }
    svg.text(kAxisLeft, kPlotTop - 16, "Latency, ms", "font-weight='bold'");
    for (double left = kAxisLeft + 135; const auto& mark : kPercentileMarks) {
        svg.dot(left, kPlotTop - 20, mark.radius, mark.color);
        svg.text(left + 11, kPlotTop - 16, mark.label);
        left += 82;
    }
    for (double y = kPlotTop + kRowHeight / 2; IoResult & result : results) {
        svg.box(x(power(result, 0.5)), y - 1, x(power(result, 0.99)) - x(power(result, 0.5)), 2, kRawColor);
        for (const auto& mark : kPercentileMarks) svg.dot(x(power(result, mark.share)), y, mark.radius, mark.color);
        y += kRowHeight;
    }
}

} // namespace

std::string plotIoResults(std::vector<IoResult>& results, const IoFlags& flags) {
    const double bottom = kPlotTop + kRowHeight * static_cast<double>(results.size()), height = bottom + 36;
    Svg svg;
    svg.box(0, 0, kPlotWidth, height, "white");
    for (std::size_t i = 0; i < results.size(); i += 2)
        svg.box(12, kPlotTop + kRowHeight * static_cast<double>(i), kPlotWidth - 24, kRowHeight, "#f4f6f8");
    svg.text(24, 30, "SkuaFS: reading and writing with one client", "font-size='18' font-weight='bold'");
    svg.text(24, 50,
             fmt::format("skua bench io --mib {} --streams {} --rounds {} --degraded {}", flags.mib, flags.streams, flags.rounds,
                         flags.degraded),
             "fill='#666'");
    drawRates(svg, results);
    drawLatencies(svg, results, bottom);
    return fmt::format(
        "<svg xmlns='http://www.w3.org/2000/svg' width='{0}' height='{1}' viewBox='0 0 {0} {1}' font-family='sans-serif' "
        "font-size='13'>\n{2}</svg>\n",
        kPlotWidth, height, svg.body);
}

} // namespace skua::cli
