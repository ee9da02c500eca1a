#include "ops/admin/kubernetes/api.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "fmt/chrono.h"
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
constexpr char kLastApplied[] = "kubectl.kubernetes.io/last-applied-configuration";
constexpr std::string_view kCompleteCondition = "RolloutComplete";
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

std::string ApiTimeNow() { return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(std::time(nullptr))); }

// Why a pod does not run, as far as Kubernetes knows.
std::string TroubleOf(const JsonValue& pod) {
  const JsonValue& scheduled = ElementWith(At(pod, "status.conditions"), "type", "PodScheduled");
  if (TextAt(scheduled, "status") == "False") return TextAt(scheduled, "message");
  for (const char* const list : {"status.initContainerStatuses", "status.containerStatuses"}) {
    for (const JsonValue& container : At(pod, list).list_value().values()) {
      const std::string& reason = TextAt(container, "state.waiting.reason");
      if (reason.empty() || reason == "PodInitializing") continue;
      return fmt::format("its container {} is in the state {}", TextAt(container, "name"), reason);
    }
  }
  return "";
}

PodState PodStateOf(const JsonValue& pod, const std::string& revision) {
  PodState state;
  state.name = TextAt(pod, "metadata.name");
  state.uid = TextAt(pod, "metadata.uid");
  state.ip = TextAt(pod, "status.podIP");
  state.terminating = !TextAt(pod, "metadata.deletionTimestamp").empty();
  if (state.terminating) return state;
  state.outdated = TextAt(pod, "metadata.labels.controller-revision-hash") != revision;
  state.ready = TextAt(ElementWith(At(pod, "status.conditions"), "type", "Ready"), "status") == "True";
  const bool running =
      At(ElementWith(At(pod, "status.containerStatuses"), "name", "skein"), "state.running").has_struct_value();
  state.claim = TextAt(ElementWith(At(pod, "spec.volumes"), "name", "data"), "persistentVolumeClaim.claimName");
  state.disposable = !running && (!state.claim.empty() || TextAt(pod, "status.phase") == "Pending");
  state.trouble = TroubleOf(pod);
  return state;
}

bool IsStrayOwner(const JsonValue& entry) {
  return TextAt(entry, "manager") == kFieldManager || TextAt(entry, "subresource") == "scale";
}

// The manifest that kubectl has last applied to an object; null if there is none.
JsonValue LastApplied(const JsonValue& object) {
  const auto& annotations = At(object, "metadata.annotations").struct_value().fields();
  const auto found = annotations.find(std::string(kLastApplied));
  return found == annotations.end() ? JsonValue() : ParseJson(found->second.string_value()).value_or(JsonValue());
}

bool HasSize(const JsonValue& manifest) { return At(manifest, "spec.replicas").kind_case() == JsonValue::kNumberValue; }

void AddPodToItsSet(const JsonValue& pod, std::vector<StatefulSetState>* sets) {
  const std::string& name = TextAt(pod, "metadata.name");
  const size_t dash = name.rfind('-');
  const auto set = std::ranges::find(*sets, name.substr(0, dash), &StatefulSetState::name);
  const std::optional<uint64_t> ordinal = ops::ParseNumber(name.substr(dash + 1), kMaxListedPods);
  if (set == sets->end() || !ordinal.has_value()) return;
  PodState& state = *ordinal < set->pods.size() ? set->pods[*ordinal] : set->surplus[static_cast<int>(*ordinal)];
  state = PodStateOf(pod, set->revision);
}

StatefulSetState SetStateOf(const JsonValue& set) {
  StatefulSetState state;
  state.name = TextAt(set, "metadata.name");
  state.uid = TextAt(set, "metadata.uid");
  state.version = TextAt(set, "metadata.resourceVersion");
  state.revision = TextAt(set, "status.updateRevision");
  state.checksum = TextAt(set, "metadata.annotations.skein/checksum");
  for (const JsonValue& entry : At(set, "metadata.managedFields").list_value().values()) {
    state.has_stray_owner |= IsStrayOwner(entry);
  }
  state.has_applied_size = HasSize(LastApplied(set));
  state.generation = NumberAt(set, "metadata.generation");
  state.on_delete = TextAt(set, "spec.updateStrategy.type") == "OnDelete";
  state.observed = NumberAt(set, "status.observedGeneration") == state.generation;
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
  ASSIGN_OR_RETURN(api.stop_seconds_, arguments.Integer("--stop-timeout", 0, 0, 86400));
  return api;
}

absl::StatusOr<std::string> KubernetesApi::Request(std::string_view method, const std::string& path,
                                                   const std::string& body) {
  RETURN_IF_ERROR(
      Sleep(std::chrono::ceil<std::chrono::milliseconds>(next_request_ - std::chrono::steady_clock::now())));
  ASSIGN_OR_RETURN(const std::string token, ReadAccountFile(account_, "token"));  // the kubelet renews it
  const std::string type = method != "PATCH"       ? "json"
                           : body.starts_with('[') ? "json-patch+json"
                                                   : "strategic-merge-patch+json";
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
  const JsonValue status = ParseJson(response->body).value_or(JsonValue());
  const std::string text =
      fmt::format("the Kubernetes API replied {} to {}: {}", code, method, TextAt(status, "message"));
  if (code == 401) return absl::UnauthenticatedError(text);
  if (code == 403) return absl::PermissionDeniedError(text);
  // A proxy in front of the API can reply 404 too, which says nothing about the object.
  if (code == 404)
    return TextAt(status, "reason") == "NotFound" ? absl::NotFoundError(text) : absl::UnavailableError(text);
  // A conflict, an expired page token, or a failed test in a patch: the caller reads the objects again.
  const bool outdated = code == 409 || code == 410 || code == 422;
  return outdated || response->temporary() ? absl::UnavailableError(text) : absl::FailedPreconditionError(text);
}

std::string KubernetesApi::SetPath(const std::string& name) const {
  return fmt::format("/apis/apps/v1/namespaces/{}/statefulsets/{}?fieldManager={}", namespace_, PercentEncoded(name),
                     kFieldManager);
}

absl::StatusOr<std::vector<StatefulSetState>> KubernetesApi::ReadSets(const std::vector<StatefulSetSize>& wanted) {
  std::vector<StatefulSetState> sets;
  for (const StatefulSetSize& one : wanted) {
    ASSIGN_OR_RETURN(const JsonValue set, ParseJson(Request("GET", SetPath(one.name))));
    sets.push_back(SetStateOf(set));
  }
  return sets;
}

absl::Status KubernetesApi::ReadPods(const std::string& selector, std::vector<StatefulSetState>* sets) {
  std::string next_page;
  for (int listed = 0; listed < kMaxListedPods; listed += kPodsPerPage) {
    const std::string path = fmt::format("/api/v1/namespaces/{}/pods?labelSelector={}&limit={}&continue={}", namespace_,
                                         PercentEncoded(selector), kPodsPerPage, PercentEncoded(next_page));
    ASSIGN_OR_RETURN(const JsonValue page, ParseJson(Request("GET", path)));
    for (const JsonValue& pod : At(page, "items").list_value().values()) AddPodToItsSet(pod, sets);
    next_page = TextAt(page, "metadata.continue");
    if (next_page.empty()) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<int> KubernetesApi::ReadSize(const std::string& set) {
  const std::string path =
      fmt::format("/apis/apps/v1/namespaces/{}/statefulsets/{}/scale", namespace_, PercentEncoded(set));
  ASSIGN_OR_RETURN(const JsonValue scale, ParseJson(Request("GET", path)));
  return NumberAt(scale, "spec.replicas");
}

absl::StatusOr<bool> KubernetesApi::HasRunningPod(const std::string& selector) {
  const std::string path = fmt::format("/api/v1/namespaces/{}/pods?labelSelector={}&fieldSelector={}", namespace_,
                                       PercentEncoded(selector), PercentEncoded("status.phase=Running"));
  ASSIGN_OR_RETURN(const JsonValue pods, ParseJson(Request("GET", path)));
  return At(pods, "items").list_value().values_size() > 0;
}

std::string KubernetesApi::DeploymentPath(const std::string& name) const {
  return fmt::format("/apis/apps/v1/namespaces/{}/deployments/{}", namespace_, PercentEncoded(name));
}

absl::StatusOr<ControllerState> KubernetesApi::ReadController(const std::string& deployment) {
  ASSIGN_OR_RETURN(const JsonValue object, ParseJson(Request("GET", DeploymentPath(deployment))));
  // Until then, the status describes the previous controller.
  const bool current = NumberAt(object, "status.observedGeneration") == NumberAt(object, "metadata.generation") &&
                       NumberAt(object, "status.replicas") == 1 && NumberAt(object, "status.updatedReplicas") == 1;
  ControllerState state{current && NumberAt(object, "status.readyReplicas") == 1, ""};
  const JsonValue& conditions = At(object, "status.conditions");
  if (current && TextAt(ElementWith(conditions, "type", "Progressing"), "reason") == "ProgressDeadlineExceeded") {
    state.stall = TextAt(ElementWith(conditions, "type", kCompleteCondition), "message");
    if (state.stall.empty()) state.stall = "the controller has not started; see kubectl describe pods";
  }
  return state;
}

absl::StatusOr<bool> KubernetesApi::ReportController(const std::string& deployment, const std::string& pending,
                                                     bool progress) {
  const auto condition = [now = ApiTimeNow(), &pending](std::string_view type, bool holds, std::string_view reason) {
    return Json::Object()
        .Set("type", type)
        .Set("status", holds ? "True" : "False")
        .Set("reason", reason)
        .Set("message", pending)
        .Set("lastUpdateTime", now);
  };
  Json conditions = Json::Array();
  conditions.Add(condition(kCompleteCondition, pending.empty(), pending.empty() ? "Ready" : "Waiting"));
  // Kubernetes counts the deadline from the last update of this condition, and kubectl and Argo CD read its verdict.
  if (progress) conditions.Add(condition("Progressing", true, "ReplicaSetUpdated"));
  const Json patch = Json::Object().Set("status", Json::Object().Set("conditions", conditions));
  ASSIGN_OR_RETURN(const JsonValue object,
                   ParseJson(Request("PATCH", DeploymentPath(deployment) + "/status", patch.Text())));
  return NumberAt(object, "status.availableReplicas") != 0;
}

absl::Status KubernetesApi::SetSize(const StatefulSetState& set, int pods) {
  Json patch = Json::Array();
  patch.Add(PatchOperation("test", "/metadata/generation").Set("value", set.generation));
  patch.Add(PatchOperation("add", "/spec/replicas").Set("value", pods));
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
  Json patch = Json::Array();
  bool found = false;
  for (int i = managers.values_size() - 1; i >= 0; --i) {
    if (!IsStrayOwner(managers.values(i))) continue;
    const std::string entry = fmt::format("/metadata/managedFields/{}", i);
    patch.Add(PatchOperation("test", entry + "/manager").Set("value", TextAt(managers.values(i), "manager")));
    patch.Add(PatchOperation("remove", entry));
    found = true;
  }
  return found ? Request("PATCH", SetPath(set), patch.Text()).status() : absl::OkStatus();
}

absl::Status KubernetesApi::ForgetAppliedSize(const std::string& set) {
  ASSIGN_OR_RETURN(const JsonValue object, ParseJson(Request("GET", SetPath(set))));
  JsonValue manifest = LastApplied(object);
  if (!HasSize(manifest)) return absl::OkStatus();
  JsonValue& spec = manifest.mutable_struct_value()->mutable_fields()->at(std::string("spec"));
  spec.mutable_struct_value()->mutable_fields()->erase(std::string("replicas"));
  std::string text;
  if (!google::protobuf::util::MessageToJsonString(manifest, &text).ok()) {
    return absl::InternalError(fmt::format("the annotation {} of {} cannot be rewritten", kLastApplied, set));
  }
  const Json metadata = Json::Object()
                            .Set("resourceVersion", TextAt(object, "metadata.resourceVersion"))
                            .Set("annotations", Json::Object().Set(kLastApplied, text));
  return Request("PATCH", SetPath(set), Json::Object().Set("metadata", metadata).Text()).status();
}

absl::Status KubernetesApi::Warn(const StatefulSetState& set, std::string_view reason, const std::string& message) {
  const Json subject = Json::Object()
                           .Set("apiVersion", "apps/v1")
                           .Set("kind", "StatefulSet")
                           .Set("namespace", namespace_)
                           .Set("name", set.name)
                           .Set("uid", set.uid);
  const std::string now = ApiTimeNow();
  const Json event = Json::Object()
                         .Set("metadata", Json::Object().Set("generateName", set.name + "-"))
                         .Set("involvedObject", subject)
                         .Set("source", Json::Object().Set("component", kFieldManager))
                         .Set("firstTimestamp", now)
                         .Set("lastTimestamp", now)
                         .Set("type", "Warning")
                         .Set("reason", reason)
                         .Set("message", message);
  return Request("POST", fmt::format("/api/v1/namespaces/{}/events", namespace_), event.Text()).status();
}

absl::Status KubernetesApi::CompleteSecret(const std::string& name,
                                           const std::vector<std::pair<std::string, std::string>>& keys) {
  const std::string path =
      fmt::format("/api/v1/namespaces/{}/secrets/{}?fieldManager={}", namespace_, PercentEncoded(name), kFieldManager);
  ASSIGN_OR_RETURN(const JsonValue secret, ParseJson(Request("GET", path)));
  if (!TextAt(At(secret, "data"), keys.front().first).empty()) return absl::OkStatus();
  Json added = Json::Object();
  for (const auto& [key, value] : keys) added.Set(key, value);
  Json patch = Json::Array();
  patch.Add(
      PatchOperation("test", "/metadata/resourceVersion").Set("value", TextAt(secret, "metadata.resourceVersion")));
  patch.Add(PatchOperation("add", "/stringData").Set("value", added));
  return Request("PATCH", path, patch.Text()).status();
}

std::string KubernetesApi::PodPath(const std::string& name) const {
  return fmt::format("/api/v1/namespaces/{}/pods/{}", namespace_, PercentEncoded(name));
}

Json KubernetesApi::DeleteOptions(const PodState& pod) const {
  Json options = Json::Object().Set("preconditions", Json::Object().Set("uid", pod.uid));
  if (stop_seconds_ > 0) options.Set("gracePeriodSeconds", stop_seconds_);
  return options;
}

absl::Status KubernetesApi::DeletePod(const PodState& pod) {
  const absl::Status status = Request("DELETE", PodPath(pod.name), DeleteOptions(pod).Text()).status();
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

absl::Status KubernetesApi::EvictPod(const PodState& pod) {
  const Json eviction = Json::Object()
                            .Set("apiVersion", "policy/v1")
                            .Set("kind", "Eviction")
                            .Set("metadata", Json::Object().Set("name", pod.name))
                            .Set("deleteOptions", DeleteOptions(pod));
  return Request("POST", PodPath(pod.name) + "/eviction", eviction.Text()).status();
}

absl::Status KubernetesApi::ProtectClaim(const std::string& name) {
  const Json annotations = Json::Object().Set("argocd.argoproj.io/sync-options", "Prune=false,Delete=false");
  const Json patch = Json::Object().Set("metadata", Json::Object().Set("annotations", annotations));
  const std::string path =
      fmt::format("/api/v1/namespaces/{}/persistentvolumeclaims/{}", namespace_, PercentEncoded(name));
  return Request("PATCH", path, patch.Text()).status();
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
