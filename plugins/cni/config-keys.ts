/**
 * The keys that a configuration may have. CNI allows any further key, but `"ipMasq": false` or `"netwrk": "blue"` must not
 * be ignored. Pure. Sources: SPEC.md sections 1 and 3, and CONVENTIONS.md.
 */
import { FabricError } from "../../base/errors/index.ts";
import { editDistance } from "../../base/text/index.ts";
import { type CniConfig, isDelegated, refusedRestrictions } from "./config.ts";

/** Maximum edit distance of a misspelt key; short keys have a lower one. */
const typosMax = 2;
const shortTyposMax = 1;
const shortKeyLength = 4;

/** These have an effect, on Heddle or on what the runtime passes. */
export const followedKeys = {
  top: ["cniVersion", "name", "type", "network", "isDefaultGateway", "mtu", "dns", "ipam", "capabilities"],
  /** Only another plugin's interface gets `routes`. */
  ipam: ["type", "network", "routes"],
  runtimeConfig: ["ips", "mac", "portMappings", "aliases"],
};

/** Runtimes add or read these. They ask nothing of Heddle. */
const runtimeKeys = {
  top: [
    "args",
    "prevResult",
    "runtimeConfig",
    // A file for a single plugin also has the keys of a list.
    "cniVersions",
    "disableCheck",
    "disableGC",
    "loadOnlyInlinedPlugins",
    "nerdctlID",
    "nerdctlLabels",
    // Multus adds these for a pod with a device.
    "deviceID",
    "pciBusID",
  ],
  runtimeConfig: ["io.kubernetes.cri.pod-annotations", "cgroupPath", "deviceID", "CNIDeviceInfoFile"],
};
/** The specification's namespace for runtimes, and the usual substitutes for comments in JSON. */
const freeKey = /^(cni\.dev\/|\/\/|_?comment)/;

/** Returns the paths of the keys without effect. @throws CNI_CONFIG_INVALID for one that resembles a key of Heddle */
export function keysWithoutEffect(config: CniConfig): readonly string[] {
  const { ipam = {}, runtimeConfig } = config;
  const unknown = (object: object, known: readonly string[]) =>
    Object.keys(object).filter((key) => !known.includes(key) && !freeKey.test(key));
  const ofIpam = unknown(ipam, followedKeys.ipam);
  refuseMisspelt(ofIpam, followedKeys.ipam);
  // All other keys belong to the plugin that creates the interface.
  if (isDelegated(config)) return ofIpam.map((key) => `ipam.${key}`);
  // config.ts has refused each restriction that is on.
  const top = unknown(config, [...followedKeys.top, ...runtimeKeys.top, ...Object.keys(refusedRestrictions)]);
  refuseMisspelt(top, followedKeys.top);
  const capabilities = unknown(runtimeConfig ?? {}, [
    ...followedKeys.runtimeConfig,
    ...runtimeKeys.runtimeConfig,
  ]);
  return [
    ...top,
    ...[...ofIpam, ...(ipam.routes?.length ? ["routes"] : [])].map((key) => `ipam.${key}`),
    ...capabilities
      .filter((key) => Object.keys(runtimeConfig?.[key] ?? {}).length > 0)
      .map((key) => `capabilities.${key}`),
  ];
}

function refuseMisspelt(keys: readonly string[], ours: readonly string[]): void {
  for (const key of keys) {
    const nearest = ours.find((each) => isNear(key, each));
    // Other plugins have these.
    if (nearest === undefined || key === "names" || key === "mac") continue;
    throw new FabricError(
      "CNI_CONFIG_INVALID",
      `read the network configuration: key "${key}" is unknown; write it "${nearest}"`,
    );
  }
}

function isNear(key: string, known: string): boolean {
  if (Math.abs(key.length - known.length) > typosMax) return false;
  const changes = editDistance(key.toLowerCase(), known.toLowerCase());
  return changes <= (known.length <= shortKeyLength ? shortTyposMax : typosMax);
}
