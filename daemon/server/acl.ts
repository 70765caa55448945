/** ACLs on a server, which reads tokens and policies from its registry. */
import type { ServerAcl } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import {
  AclWriter,
  bootstrapKey,
  type Registry,
  type SnapshotRecord,
  TokenRights,
} from "../../registry/index.ts";
import { PrefixMirror, type Store } from "../../store/index.ts";
import type { Log } from "../process/log.ts";
import type { StoredSetting } from "./shared-settings.ts";

/** From the loosest to the strictest. */
const aclModes = ["off", "allow", "deny"] as const;
export type AclMode = (typeof aclModes)[number];

/** Holds the fabric's mode. */
export const aclModeKey = "acl/default-policy";

/** A value that this release does not know must not open the fabric. */
function readMode(text: string | undefined): AclMode | undefined {
  return text === undefined ? undefined : (aclModes.find((mode) => mode === text) ?? "deny");
}

/**
 * Returns the setting `acl`, with the `policy` that this server enforces until it stops: its option, or else the fabric's.
 * @param ofJoin returns the policy of a fabric whose store does not have it yet
 */
export async function aclSetting(
  store: Store,
  clock: Clock,
  option: AclMode | undefined,
  ofJoin: () => AclMode | undefined,
) {
  const mirror = await PrefixMirror.open(store, aclModeKey, clock);
  const stored = () => readMode(mirror.records.get(""));
  const current = () => stored() ?? "off";
  const own = option ?? stored() ?? ofJoin() ?? "off";
  const setting: StoredSetting = {
    name: "acl",
    own,
    current,
    needsNoAgreement: () => aclModes.indexOf(own) > aclModes.indexOf(current()),
    adopt: () => mirror.write(new Map([["", own]])),
  };
  return { ...setting, policy: own === "off" ? undefined : own, close: () => mirror.close() };
}

/** Returns the mode of the fabric in a complete backup. One of release 0.6.0 or earlier shows only whether it had tokens. */
export function aclModeOfBackup(records: readonly SnapshotRecord[]): AclMode {
  const value = records.find(({ key }) => key === aclModeKey)?.value;
  if (value) return readMode(Buffer.from(value).toString()) ?? "deny";
  return records.some(({ key }) => key === bootstrapKey) ? "deny" : "off";
}

/** Returns undefined when ACLs are disabled. */
export function serverAcl(
  store: Store,
  registry: Registry,
  clock: Clock,
  defaultPolicy: "allow" | "deny" | undefined,
): ServerAcl | undefined {
  if (defaultPolicy === undefined) return undefined;
  return {
    rights: new TokenRights(registry.acl, registry.datacenter, defaultPolicy, clock),
    reads: registry.acl,
    writer: new AclWriter({ store, registry, clock }),
    defaultPolicy,
  };
}

/**
 * Runs before the listeners open, so that the token is valid from the first request.
 * @param secret or the error for its missing file, which matters only while the store is not bootstrapped
 * @throws REGISTRY_INVALID, that error
 */
export async function createInitialToken(
  { writer, reads }: ServerAcl,
  secret: string | Error,
  log: Log,
): Promise<void> {
  if (typeof secret !== "string") {
    if (reads.isBootstrapped) return;
    throw secret;
  }
  await writer.initialize(secret);
  if (!reads.tokens.find(secret))
    log.warn(
      {},
      "--acl-initial-token-file has no effect: the store is already bootstrapped; remove the option",
    );
}
