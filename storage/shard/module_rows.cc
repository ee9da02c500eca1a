#include "storage/shard/module_rows.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "glog/logging.h"
#include "storage/keyspace/module_entry.h"
#include "storage/log/effect.h"

namespace skein::storage {
namespace {

constexpr auto kFirstModuleVerb = static_cast<size_t>(Verb::kFirstOfModules);

struct ModuleRows {
  ModuleRows() {
    for (const Module& module : kModuleRegistry) {
      CHECK_LE(module.level, kEffectLevel);
      restore[static_cast<size_t>(module.id)] = static_cast<Verb>(kFirstModuleVerb + count);
      rows.at(count) = RowOf(Verb::kRestore);
      rows[count++].level = module.level;
      for (const ModuleEffect& e : module.type().effects()) {
        rows.at(count++) = {e.name,  e.event, module.level, shapes::kModify, e.least, e.most,
                            nullptr, nullptr, &e,           module.id};
      }
    }
  }

  std::array<EffectRow, 256 - kFirstModuleVerb> rows{};
  size_t count = 0;
  std::array<Verb, std::size(kModuleRegistry)> restore{};  // the type's effects follow it
};

const ModuleRows& AllModuleRows() {
  static const ModuleRows kAll;
  return kAll;
}

}  // namespace

Verb ModuleRestoreVerb(ModuleId id) { return AllModuleRows().restore[static_cast<size_t>(id)]; }

Verb ModuleVerb(ModuleId id, size_t effect) {
  return static_cast<Verb>(static_cast<size_t>(ModuleRestoreVerb(id)) + 1 + effect);
}

size_t ModuleEffectIndex(const EffectRow& row) {
  return static_cast<size_t>(row.module_effect - ModuleOf(row.module).type().effects().data());
}

// Not inlined into the flattened EffectLog::Append.
[[gnu::noinline]] const EffectRow& ModuleRowOf(Verb verb) {
  return AllModuleRows().rows[static_cast<size_t>(verb) - kFirstModuleVerb];
}

const EffectRow* FindModuleEffect(std::string_view name) {
  const std::span rows(AllModuleRows().rows.data(), AllModuleRows().count);
  const auto found = std::ranges::find(rows, name, &EffectRow::name);
  return found == rows.end() ? nullptr : &*found;
}

}  // namespace skein::storage
