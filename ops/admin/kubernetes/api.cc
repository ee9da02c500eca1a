#include "ops/admin/kubernetes/api.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/kubernetes/release.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

using JsonValue = google::protobuf::Value;

constexpr std::string_view kAccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount";
constexpr std::string_view kFieldManager = "skein-admin";
constexpr char kPodNameLabel[] = "statefulset.kubernetes.io/pod-name";
constexpr int kPodsPerPage = 100;
constexpr int kMaxListedPods = 100000;

absl::StatusOr<std::string> ReadAccountFile(std::string_view folder, std::string_view name) {
  return storage::RealFileSystem()->ReadFile(storage::JoinPath(folder, name), uint64_t{1} << 20);
}

absl::StatusOr<JsonValue> ParseJson(const absl::StatusOr<std::string>& text) {
  RETURN_IF_ERROR(text.status());
  JsonValue value;
  if (google::protobuf::util::JsonStringToMessage(*text, &value).ok()) return value;
  return absl::UnavailableError("the response of the Kubernetes API is not complete JSON");
}

// Follows a path such as "spec.replicas". What is absent reads as zero, false or empty.
const JsonValue& At(const JsonValue& root, std::string_view path) {
  const JsonValue* value = &root;
  for (const std::string_view name : Split(path, ".")) {
    const auto& fields = value->struct_value().fields();
    const auto found = fields.find(std::string(name));
    if (found == fields.end()) return JsonValue::default_instance();
    value = &found->second;
  }
  return *value;
}

const std::string& TextAt(const JsonValue& root, std::string_view path) { return At(root, path).string_value(); }
int NumberAt(const JsonValue& root, std::string_view path) { return static_cast<int>(At(root, path).number_value()); }

// The element of a list whose `key` is `text`.
const JsonValue& ElementWith(const JsonValue& list, std::string_view key, std::string_view text) {
  for (const JsonValue& element : list.list_value().values()) {
    if (TextAt(element, key) == text) return element;
  }
  return JsonValue::default_instance();
}

Json PatchOperation(std::string_view operation, const std::string& path) {
  return Json::Object().Set("op", operation).Set("path", path);
}

PodState PodStateOf(const JsonValue& pod, const std::string& revision) {
  PodState state;
  state.name = TextAt(pod, "metadata.name");
  state.uid = TextAt(pod, "metadata.uid");
  state.ip = TextAt(pod, "status.podIP");
  if (!TextAt(pod, "metadata.deletionTimestamp").empty()) return state;
  state.outdated = TextAt(pod, "metadata.labels.controller-revision-hash") != revision;
  state.ready = TextAt(ElementWith(At(pod, "status.conditions"), "type", "Ready"), "status") == "True";
  const bool running =
      At(ElementWith(At(pod, "status.containerStatuses"), "name", "skein"), "state.running").has_struct_value();
  const bool has_volume =
      At(ElementWith(At(pod, "spec.volumes"), "name", "data"), "persistentVolumeClaim").has_struct_value();
  state.disposable = !running && (has_volume || TextAt(pod, "status.phase") == "Pending");
  return state;
}

StatefulSetState SetStateOf(const JsonValue& set) {
  StatefulSetState state;
  state.name = TextAt(set, "metadata.name");
  state.generation = NumberAt(set, "metadata.generation");
  state.partition = NumberAt(set, "spec.updateStrategy.rollingUpdate.partition");
  state.on_delete = TextAt(set, "spec.updateStrategy.type") == "OnDelete";
  state.observed = NumberAt(set, "status.observedGeneration") == state.generation;
  state.complete = TextAt(set, "status.currentRevision") == TextAt(set, "status.updateRevision");
  state.pods.resize(std::clamp(NumberAt(set, "spec.replicas"), 0, kMaxListedPods));
  for (size_t i = 0; i < state.pods.size(); ++i) state.pods[i].name = PodName(state.name, static_cast<int>(i));
  return state;
}

}  // namespace

absl::StatusOr<KubernetesApi> KubernetesApi::InCluster(const Arguments& arguments, std::chrono::seconds timeout) {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  const std::string account = arguments.Value("--account", kAccountFolder);
  const absl::StatusOr<std::string> name = ReadAccountFile(account, "namespace");
  if (host == nullptr || port == nullptr || !name.ok()) {
    return absl::FailedPreconditionError("this action runs only in a pod that has a service account token");
  }
  KubernetesApi api(HttpOptions{.ca_file = account + "/ca.crt", .timeout = timeout});
  const bool ipv6 = std::string_view(host).find(':') != std::string_view::npos;
  api.url_ = ipv6 ? fmt::format("https://[{}]:{}", host, port) : fmt::format("https://{}:{}", host, port);
  api.account_ = account;
  api.namespace_ = *name;
  return api;
}

absl::StatusOr<std::string> KubernetesApi::Request(std::string_view method, const std::string& path,
                                                   const std::string& body) {
  RETURN_IF_ERROR(
      Sleep(std::chrono::ceil<std::chrono::milliseconds>(next_request_ - std::chrono::steady_clock::now())));
  ASSIGN_OR_RETURN(const std::string token, ReadAccountFile(account_, "token"));  // the kubelet renews it
  const std::string type = method == "PATCH" ? "json-patch+json" : "json";
  absl::StatusOr<HttpResponse> response = http_.Send(
      {.method = std::string(method),
       .url = url_ + path,
       .headers = {"Authorization: Bearer " + token, "Accept: application/json", "Content-Type: application/" + type},
       .body = body});
  if (!response.ok())
    return absl::Status(response.status().code(), "the Kubernetes API: " + Message(response.status()));
  if (response->ok()) return std::move(response->body);
  next_request_ = std::chrono::steady_clock::now() + response->retry_after;
  const long code = response->status;
  const std::string text = fmt::format("the Kubernetes API replied {} to {}: {}", code, method,
                                       TextAt(ParseJson(response->body).value_or(JsonValue()), "message"));
  if (code == 401 || code == 403) return absl::PermissionDeniedError(text);
  if (code == 404) return absl::NotFoundError(text);
  // A conflict, an expired page token, or a failed test in a patch: the caller reads the objects again.
  const bool outdated = code == 409 || code == 410 || code == 422;
  return outdated || response->temporary() ? absl::UnavailableError(text) : absl::FailedPreconditionError(text);
}

std::string KubernetesApi::SetPath(const std::string& name) const {
  return fmt::format("/apis/apps/v1/namespaces/{}/statefulsets/{}?fieldManager={}", namespace_, PercentEncoded(name),
                     kFieldManager);
}

absl::StatusOr<std::vector<StatefulSetState>> KubernetesApi::Read(const std::vector<std::string>& names,
                                                                  const std::string& selector) {
  std::vector<StatefulSetState> sets;
  sets.reserve(names.size());
  std::map<std::string, std::pair<PodState*, std::string>> wanted;  // by pod, with the template's revision
  for (const std::string& name : names) {
    ASSIGN_OR_RETURN(const JsonValue set, ParseJson(Request("GET", SetPath(name))));
    for (PodState& pod : sets.emplace_back(SetStateOf(set)).pods) {
      wanted[pod.name] = {&pod, TextAt(set, "status.updateRevision")};
    }
  }
  std::string next_page;
  for (int listed = 0; listed < kMaxListedPods; listed += kPodsPerPage) {
    const std::string path = fmt::format("/api/v1/namespaces/{}/pods?labelSelector={}&limit={}&continue={}", namespace_,
                                         PercentEncoded(selector), kPodsPerPage, PercentEncoded(next_page));
    ASSIGN_OR_RETURN(const JsonValue page, ParseJson(Request("GET", path)));
    for (const JsonValue& pod : At(page, "items").list_value().values()) {
      const auto found = wanted.find(TextAt(pod, "metadata.name"));
      if (found != wanted.end()) *found->second.first = PodStateOf(pod, found->second.second);
    }
    next_page = TextAt(page, "metadata.continue");
    if (next_page.empty()) break;
  }
  return sets;
}

absl::Status KubernetesApi::SetPartition(const StatefulSetState& set, int partition) {
  Json patch = Json::Array();
  patch.Add(PatchOperation("test", "/metadata/generation").Set("value", set.generation));
  if (set.on_delete) patch.Add(PatchOperation("add", "/spec/updateStrategy/type").Set("value", "RollingUpdate"));
  patch.Add(PatchOperation("add", "/spec/updateStrategy/rollingUpdate")
                .Set("value", Json::Object().Set("partition", partition)));
  return Request("PATCH", SetPath(set.name), patch.Text()).status();
}

absl::Status KubernetesApi::SetOnDelete(const StatefulSetState& set) {
  Json patch = Json::Array();
  patch.Add(PatchOperation("test", "/metadata/generation").Set("value", set.generation));
  patch.Add(PatchOperation("add", "/spec/updateStrategy").Set("value", Json::Object().Set("type", "OnDelete")));
  return Request("PATCH", SetPath(set.name), patch.Text()).status();
}

absl::Status KubernetesApi::Disown(const std::string& set) {
  ASSIGN_OR_RETURN(const JsonValue object, ParseJson(Request("GET", SetPath(set))));
  const auto& managers = At(object, "metadata.managedFields").list_value();
  for (int i = 0; i < managers.values_size(); ++i) {
    if (TextAt(managers.values(i), "manager") != kFieldManager) continue;
    const std::string entry = fmt::format("/metadata/managedFields/{}", i);
    Json patch = Json::Array();
    patch.Add(PatchOperation("test", entry + "/manager").Set("value", kFieldManager));
    patch.Add(PatchOperation("remove", entry));
    return Request("PATCH", SetPath(set), patch.Text()).status();
  }
  return absl::OkStatus();
}

absl::Status KubernetesApi::DeletePod(const PodState& pod) {
  const Json options = Json::Object().Set("preconditions", Json::Object().Set("uid", pod.uid));
  const std::string path = fmt::format("/api/v1/namespaces/{}/pods/{}", namespace_, PercentEncoded(pod.name));
  const absl::Status status = Request("DELETE", path, options.Text()).status();
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

std::string KubernetesApi::ServicePath(const std::string& name) const {
  return fmt::format("/api/v1/namespaces/{}/services/{}?fieldManager={}", namespace_, PercentEncoded(name),
                     kFieldManager);
}

absl::StatusOr<ServiceState> KubernetesApi::ReadService(const std::string& name) {
  ASSIGN_OR_RETURN(const JsonValue service, ParseJson(Request("GET", ServicePath(name))));
  const auto& selector = At(service, "spec.selector").struct_value().fields();
  const auto pod = selector.find(std::string(kPodNameLabel));
  return ServiceState{name, TextAt(service, "metadata.resourceVersion"),
                      pod == selector.end() ? "" : pod->second.string_value()};
}

absl::Status KubernetesApi::SelectPod(const ServiceState& service, const std::string& pod) {
  Json patch = Json::Array();
  patch.Add(PatchOperation("test", "/metadata/resourceVersion").Set("value", service.version));
  patch.Add(PatchOperation("add", "/spec/selector").Set("value", Json::Object().Set(kPodNameLabel, pod)));
  return Request("PATCH", ServicePath(service.name), patch.Text()).status();
}

}  // namespace skein::admin
