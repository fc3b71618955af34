#include "s3/protocol/parts.h"

#include <fmt/format.h>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

Fault invalidPart(u64 number) {
    return {Why::InvalidPart, fmt::format("Part {} was not uploaded, or has another ETag or checksum.", number)};
}

Outcome<NamedPart> namedPartOf(const Element& element) {
    const auto number = fromDigits(withoutBlanks(element.textOf("PartNumber")));
    if (element.name != "Part" || !number || !element.child("ETag"))
        return malformedXml("each Part needs a PartNumber and an ETag");
    NamedPart part{*number, lowered(withoutBlanks(element.textOf("ETag"))), {}};
    std::erase(part.etag, '"');
    for (const Element& child : element.children) {
        if (!child.name.starts_with("Checksum") || child.text.empty()) continue;
        const auto checksum = Checksum::parse("x-amz-checksum-" + lowered(child.name.substr(8)), child.text);
        if (!checksum || part.checksum) return invalidPart(*number);
        part.checksum = checksum;
    }
    return part;
}

bool hasChecksum(const Seal& seal, Algorithm algorithm) { return seal.checksum && seal.checksum->algorithm == algorithm; }

} // namespace

Outcome<std::optional<Checksum>> checksumWantedBy(const Pairs& headers) {
    const auto algorithm = headers.find("x-amz-checksum-algorithm"), type = headers.find("x-amz-checksum-type");
    auto checksum = Checksum::named("x-amz-checksum-" + lowered(algorithm.value_or("")));
    if (!algorithm && !type) return checksum;
    if (!checksum) return Fault(Why::InvalidRequest, "x-amz-checksum-algorithm is missing, or the gateway does not know it.");
    const bool nvme = checksum->algorithm == Algorithm::kCrc64Nvme;
    checksum->parts = (type ? *type == "FULL_OBJECT" : nvme) ? 0 : 1;
    if (type.value_or(checksum->type()) != checksum->type() || (checksum->parts == 0 ? !isCrc(checksum->algorithm) : nvme))
        return Fault(Why::InvalidRequest, "This x-amz-checksum-type cannot be used with " + checksum->name() + ".");
    return checksum;
}

Outcome<std::vector<NamedPart>> partsIn(const Element& completion) {
    std::vector<NamedPart> parts;
    for (const Element& element : completion.children) {
        TRY(NamedPart part, namedPartOf(element));
        if (!parts.empty() && part.number <= parts.back().number)
            return Fault(Why::InvalidPartOrder, "The parts must be listed in ascending order of their numbers.");
        parts.push_back(std::move(part));
    }
    if (parts.empty()) return malformedXml("it names no part");
    return parts;
}

std::string etagOfParts(const std::vector<NamedPart>& named) {
    std::string digests;
    for (const NamedPart& part : named)
        for (std::size_t at = 0; at < part.etag.size(); at += 2)
            digests += static_cast<char>(fromDigits(part.etag.substr(at, 2), 16).value_or(0));
    return fmt::format("\"{}-{}\"", hexOf(digestOf(Algorithm::kMd5, digests)), named.size());
}

Outcome<Seal> sealOfParts(const std::vector<NamedPart>& named, const std::vector<StoredPart>& stored,
                          std::optional<Checksum> wanted) {
    for (std::size_t n = 0; n < named.size(); n++) {
        const std::optional<Seal>& seal = stored[n].seal;
        const std::optional<Checksum>& claimed = named[n].checksum;
        if (!seal || seal->etag != '"' + named[n].etag + '"' || (wanted && !hasChecksum(*seal, wanted->algorithm)) ||
            (claimed && (!hasChecksum(*seal, claimed->algorithm) || claimed->digest != seal->checksum->digest)))
            return invalidPart(named[n].number);
        if (stored[n].size < kLeastPart && n + 1 < named.size())
            return Fault(Why::EntityTooSmall,
                         fmt::format("Part {} has less than 5 MiB, and is not the last one.", named[n].number));
        const bool composite = wanted && wanted->parts != 0;
        if (composite && named[n].number != n + 1)
            return Fault(Why::InvalidPartOrder, "With a composite checksum, the parts must be numbered from 1 without gaps.");
        if (composite && !claimed)
            return Fault(Why::InvalidRequest, fmt::format("The list lacks the {} checksum of part {}.", wanted->name(), n + 1));
        if (composite) wanted->digest += seal->checksum->digest;
        else if (wanted) wanted->digest = joinedCrc(wanted->algorithm, wanted->digest, seal->checksum->digest, stored[n].size);
    }
    if (wanted && wanted->parts != 0)
        wanted = Checksum{wanted->algorithm, digestOf(wanted->algorithm, wanted->digest), named.size()};
    return Seal{etagOfParts(named), wanted};
}

Outcome<> checkWhole(const Pairs& headers, const Seal& seal, std::optional<u64> size) {
    if (const auto claimed = headers.find("x-amz-mp-object-size"); claimed && size && fromDigits(*claimed) != size)
        return Fault(Why::InvalidRequest,
                     fmt::format("The parts have {} bytes, but x-amz-mp-object-size says otherwise.", *size));
    if (const auto type = headers.find("x-amz-checksum-type"); type && seal.checksum && *type != seal.checksum->type())
        return Fault(Why::BadDigest, "The upload was created with another x-amz-checksum-type.");
    for (const auto& [name, value] : headers) {
        const auto claimed = Checksum::named(name);
        if (!claimed) continue;
        if (!hasChecksum(seal, claimed->algorithm))
            return Fault(Why::InvalidRequest,
                         "The upload was not created with x-amz-checksum-algorithm " + claimed->name() + ".");
        if (value != seal.checksum->text() && value != base64Of(seal.checksum->digest))
            return Fault(Why::BadDigest, "The parts do not match the object's " + claimed->name() + " checksum.");
    }
    return Ok{};
}

} // namespace skua::s3
