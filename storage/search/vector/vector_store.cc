#include "storage/search/vector/vector_store.h"

#include <cstring>
#include <vector>

#include "glog/logging.h"
#include "storage/base/murmur.h"

namespace skein::storage::search::ann {

VectorStore::VectorStore(const VectorSpec& spec)
    : spec_(spec),
      metric_(spec),
      quantizer_(Quantizer::Suits(spec) ? std::optional<Quantizer>(spec) : std::nullopt),
      records_(sizeof(Record)),
      vectors_(metric_.prepared_bytes()),
      codes_(quantizer_ ? quantizer_->code_bytes() : 1) {}

size_t VectorStore::node_bytes() const {
  return records_.bytes() + vectors_.bytes() + codes_.bytes() + nodes_by_checksum_.bytes() + BytesOf(deleted_);
}

void VectorStore::Set(uint32_t document, std::string_view vectors) {
  const size_t bytes = VectorBytes(spec_);
  CHECK(vectors.size() % bytes == 0);
  const std::vector<Node> old = nodes_by_document_.Values(document);
  for (const Node node : old) RemoveOwner(node, document);
  if (!old.empty()) --documents_;
  if (!vectors.empty()) ++documents_;
  for (size_t at = 0; at < vectors.size(); at += bytes) AddOwner(FindOrAppend(vectors.substr(at, bytes)), document);
}

void VectorStore::FreeLastDeleted() {
  const Node node = LastDeleted(), last = size() - 1;
  deleted_.erase(node);
  nodes_by_checksum_.Erase(Checksum(node) >> 32, node);
  if (node != last) {
    nodes_by_checksum_.Erase(Checksum(last) >> 32, last);
    nodes_by_checksum_.Insert(Checksum(last) >> 32, node);
    std::vector<uint32_t> owners = other_owners_.Values(last);
    owners.push_back(RecordOf(last).first_owner);
    for (const uint32_t document : owners) {
      nodes_by_document_.Erase(document, last);
      nodes_by_document_.Insert(document, node);
      if (other_owners_.Erase(last, document)) other_owners_.Insert(node, document);
    }
  }
  records_.SwapRemove(node);
  vectors_.SwapRemove(node);
  if (quantizer_) codes_.SwapRemove(node);
}

std::optional<Node> VectorStore::Find(uint64_t checksum, std::string_view prepared) const {
  // A client can construct colliding checksums. Giving up early only means that a vector is stored twice.
  int attempts = 8;
  std::optional<Node> found;
  nodes_by_checksum_.ForEach(checksum >> 32, [&](Node node) {
    if (Checksum(node) == checksum && prepared == std::string_view(vectors_[node], prepared.size())) found = node;
    return !found && --attempts > 0;
  });
  return found;
}

Node VectorStore::FindOrAppend(std::string_view vector) {
  const std::string prepared = metric_.Prepare(vector);
  const uint64_t checksum = MurmurHash64A(prepared, 0);
  if (const auto found = Find(checksum, prepared)) return *found;
  const Node node = size();
  records_.Append();
  const double squared_length = 1 - metric_.Distance(prepared.data(), prepared.data());
  RecordOf(node) = {.checksum = checksum, .squared_length = squared_length, .owners = 0, .first_owner = 0};
  prepared.copy(vectors_.Append(), prepared.size());
  if (quantizer_) quantizer_->Encode(prepared).copy(codes_.Append(), quantizer_->code_bytes());
  nodes_by_checksum_.Insert(checksum >> 32, node);
  return node;
}

void VectorStore::AddOwner(Node node, uint32_t document) {
  if (!nodes_by_document_.Insert(document, node)) return;
  Record& record = RecordOf(node);
  if (record.owners++ == 0) {
    record.first_owner = document;
    deleted_.erase(node);
  } else {
    other_owners_.Insert(node, document);
  }
}

void VectorStore::RemoveOwner(Node node, uint32_t document) {
  nodes_by_document_.Erase(document, node);
  Record& record = RecordOf(node);
  if (--record.owners == 0) {
    deleted_.insert(node);
  } else if (!other_owners_.Erase(node, document)) {
    record.first_owner = other_owners_.Values(node, 1).front();
    other_owners_.Erase(node, record.first_owner);
  }
}

void VectorStore::CheckInvariants() const {
  size_t pairs = 0;
  NumberSet documents;
  for (Node node = 0; node < size(); ++node) {
    CHECK(Checksum(node) == MurmurHash64A({vectors_[node], metric_.prepared_bytes()}, 0));
    CHECK(nodes_by_checksum_.Contains(Checksum(node) >> 32, node));
    CHECK(deleted_.contains(node) == (RecordOf(node).owners == 0));
    pairs += RecordOf(node).owners;
    CHECK(ForEachOwner(node, [&](uint32_t document) {
      documents.insert(document);
      return nodes_by_document_.Contains(document, node);
    }));
  }
  CHECK(nodes_by_checksum_.size() == size() && documents.size() == documents_);
  CHECK(nodes_by_document_.size() == pairs && other_owners_.size() + size() - deleted_.size() == pairs);
}

}  // namespace skein::storage::search::ann
