#include "ops/admin/store/xml.h"

#include <expat.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_replace.h"

namespace skein::admin {
namespace {

constexpr size_t kMaxXmlBytes = size_t{4} << 20;
constexpr size_t kMaxXmlDepth = 16;

struct XmlTree {
  std::vector<XmlElement> open = std::vector<XmlElement>(1);  // the first stands for the document
  bool too_deep = false;
};

void OnXmlStart(void* context, const char* name, const char** /*attributes*/) {
  XmlTree& tree = *static_cast<XmlTree*>(context);
  tree.too_deep = tree.too_deep || tree.open.size() > kMaxXmlDepth;
  if (!tree.too_deep) tree.open.emplace_back().name = name;
}

void OnXmlEnd(void* context, const char* /*name*/) {
  XmlTree& tree = *static_cast<XmlTree*>(context);
  if (tree.too_deep) return;
  tree.open[tree.open.size() - 2].children.push_back(std::move(tree.open.back()));
  tree.open.pop_back();
}

void OnXmlText(void* context, const char* text, int size) {
  static_cast<XmlTree*>(context)->open.back().text.append(text, size);
}

}  // namespace

XmlElement XmlElement::Parse(std::string_view document) {
  // A store may send white space while it completes an upload.
  document.remove_prefix(std::min(document.find_first_not_of(" \r\n"), document.size()));
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr), XML_ParserFree);
  if (parser == nullptr || document.size() > kMaxXmlBytes) return {};
  XmlTree tree;
  XML_SetUserData(parser.get(), &tree);
  XML_SetElementHandler(parser.get(), OnXmlStart, OnXmlEnd);
  XML_SetCharacterDataHandler(parser.get(), OnXmlText);
  const XML_Status status = XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), /*isFinal=*/1);
  if (status != XML_STATUS_OK || tree.too_deep) return {};
  return std::move(tree.open[0].children[0]);
}

const XmlElement& XmlElement::Child(std::string_view child) const {
  static const XmlElement kAbsent;
  const auto found = std::ranges::find(children, child, &XmlElement::name);
  return found == children.end() ? kAbsent : *found;
}

std::string XmlElement::Field(std::string_view child) const { return Child(child).text; }

std::string XmlEscaped(std::string_view text) {
  return absl::StrReplaceAll(std::string(text), {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
}

}  // namespace skein::admin
