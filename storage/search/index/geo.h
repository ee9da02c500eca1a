// Positions on the Earth, and their order in an index.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_GEO_H_
#define SKEIN_STORAGE_SEARCH_INDEX_GEO_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/search/index/doc_set.h"
#include "storage/search/index/ordered_docs.h"
#include "storage/search/index/types.h"

namespace skein::storage::search {

// Whether the point is within the limits of GEOADD.
bool IsValidPoint(GeoPoint point);
// Parses "longitude,latitude". A space may follow or replace the comma.
std::optional<GeoPoint> ParseGeoPoint(std::string_view text);
// Uses the same sphere as GEODIST.
double MetersBetween(GeoPoint a, GeoPoint b);

// A key orders points by bands of latitude, and within a band by longitude. It is precise to a centimetre.
uint64_t GeoKey(GeoPoint point);
// Returns the documents that have a key within the circle.
DocSet FindInCircle(const OrderedDocs& points, GeoPoint center, double meters);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_GEO_H_
