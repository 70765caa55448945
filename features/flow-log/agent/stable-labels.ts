/**
 * Chooses the labels by which a policy can select a container for good: those that its replicas share, and that it keeps
 * when it is recreated or upgraded. Only these leave the node unasked, so paths, commands and secrets stay. Pure.
 */
import { isLabelKey, isLabelValue, type Labels } from "../../../policy/index.ts";
import { flowLogLimits } from "../collector/limits.ts";

/** Labels that name a workload, with those that qualify the name. The first row whose first key is present applies. */
const identities: readonly (readonly [string, ...string[]])[] = [
  ["com.docker.compose.service", "com.docker.compose.project"],
  ["com.docker.swarm.service.name"],
  ["NOMAD_GROUP_NAME", "NOMAD_JOB_ID", "heddle.io/nomad-job", "NOMAD_NAMESPACE"],
  ["app.kubernetes.io/name", "app.kubernetes.io/instance", "app.kubernetes.io/component"],
  ["app"],
  ["k8s-app"],
  ["heddle.service"],
  ["service"],
  ["component"],
  ["role"],
  ["name"],
];
const identityKeys: ReadonlySet<string> = new Set(identities.flat());

/** podman passes the container's name in this label. */
const nameKey = "K8S_POD_NAME";
/** Kubernetes' name of a Job. That of a CronJob's run ends in a number, and a generated one in five of these characters. */
const jobKey = "job-name";
const generatedSuffix = /-[bcdfghjklmnpqrstvwxz2456789]{5}$/;

/** Labels of images, runtimes and tools. */
const foreignKey =
  /^(com\.docker\.|desktop\.docker\.|io\.(podman|buildah|kubernetes|containers)\.|org\.(opencontainers|label-schema)\.|heddle\.|traefik\.|NOMAD_|K8S_|NERDCTL_|IgnoreUnknown$|(IP|MAC|maintainer|vendor)$|helm\.sh\/|([a-z]+\.)?kubernetes\.io\/(?!part-of$))/;
const passingWord =
  /^(hash|sha\d*|digest|checksum|commit|ref|rev|revision|version|build|generation|date|time|timestamp|created|id|uid|uuid|index|number|ordinal|replica|slot|path|dir|file|secret|password|passwd|token|key|apikey|auth|credentials?)$/;
/** A hash, a UUID, a version, a date or a switch. */
const passingValue =
  /(?=[a-f]*\d)[\da-f]{12}|^(?=.*\d)[\da-f]{7,}$|^v?\d+([._-]\d+)*$|^v?\d+\.\d+|^(true|false|)$/i;
const nomadNameCharsMax = 256;
const replicaNumber = /[._-]\d+$/;

/** `askedKeys` are included whatever they hold. `identity` is empty only if no label is stable. */
export function stableLabels(
  all: Labels,
  askedKeys: readonly string[],
): { readonly labels: Labels; readonly identity: string[] } {
  const valid = Object.entries(all)
    .filter(([key, value]) => isLabelKey(key) && (isLabelValue(value) || isNomadName(key, value)))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const naming = valid.filter(([key]) => identityKeys.has(key) && key !== spareJobKey(all));
  const others = valid.filter(
    ([key, value]) => !identityKeys.has(key) && key !== jobKey && isStable(key, value),
  );
  const stable = [...naming, ...others];
  // A name is a last resort, because it may be that of one replica or one run.
  const name = valid.filter(([key, value]) =>
    key === jobKey
      ? isStable(key, value) && !generatedSuffix.test(value)
      : key === nameKey && !passingValue.test(value),
  );
  const kept = (stable.length > 0 ? stable : name).slice(0, flowLogLimits.reportedLabelsMax);
  const keys = kept.map(([key]) => key);
  const row = identities.find(([key]) => keys.includes(key));
  return {
    labels: Object.fromEntries([...kept, ...valid.filter(([key]) => askedKeys.includes(key))]),
    identity: row ? row.filter((key) => keys.includes(key)) : keys.slice(0, 1),
  };
}

/** Nomad allows any text in these names. Without them, a selector would match other jobs. */
function isNomadName(key: string, value: string): boolean {
  const isRun = key === "NOMAD_JOB_ID" && /\/(periodic|dispatch)-/.test(value);
  return identityKeys.has(key) && /nomad/i.test(key) && !isRun && value.length <= nomadNameCharsMax;
}

/** Returns the label of a Nomad job that is not needed. The ID is preferred. */
function spareJobKey(all: Labels): string {
  const { NOMAD_JOB_ID: id, "heddle.io/nomad-job": job = id } = all;
  return id === job ? "heddle.io/nomad-job" : "NOMAD_JOB_ID";
}

function isStable(key: string, value: string): boolean {
  const words = key.toLowerCase().split(/[./_-]/);
  return (
    !foreignKey.test(key) &&
    !words.some((word) => passingWord.test(word)) &&
    !passingValue.test(value) &&
    !replicaNumber.test(value)
  );
}
