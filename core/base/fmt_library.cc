// Compiles the parts of {fmt} that its headers leave to a library. Debian has only a shared one, which our programs must not
// need.
#include <fmt/format-inl.h>

namespace fmt::detail {

template thousands_sep_result<char> thousands_sep_impl<char>(locale_ref);
template char decimal_point_impl<char>(locale_ref);
template std::locale locale_ref::get<std::locale>() const;
template locale_ref::locale_ref(const std::locale&);
template dragonbox::decimal_fp<double> dragonbox::to_decimal<double>(double) noexcept;
template dragonbox::decimal_fp<float> dragonbox::to_decimal<float>(float) noexcept;
template void vformat_to<char>(buffer<char>&, string_view, basic_format_args<format_context>, locale_ref);

} // namespace fmt::detail
