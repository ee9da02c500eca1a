// Reads the XML of S3 responses, with Expat.
#ifndef SKEIN_OPS_ADMIN_STORE_XML_H_
#define SKEIN_OPS_ADMIN_STORE_XML_H_

#include <string>
#include <string_view>
#include <vector>

namespace skein::admin {

struct XmlElement {
  std::string name;
  std::string text;
  std::vector<XmlElement> children;

  // The root. Its name is empty if the document is malformed, too large or too deep.
  static XmlElement Parse(std::string_view document);
  // The first such child, or an empty element.
  const XmlElement& Child(std::string_view child) const;
  // The text of the first such child, or "".
  std::string Field(std::string_view child) const;
};

std::string XmlEscaped(std::string_view text);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_XML_H_
