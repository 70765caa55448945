/**
 * The release of another agent or server. Releases up to 0.2.0 send no capabilities, so theirs follow from what they do
 * send. Where that is ambiguous, the result is the earlier release: a capability is never assumed.
 */
import { compareVersions } from "../../base/text/index.ts";
import type { FabricIdentity, Release, ServerRecord } from "../../registry/index.ts";
import type { Hello, Welcome } from "../proto/gen/fabric_pb.ts";
import { type Capability, capabilities, featureOf } from "./capabilities.ts";

/** The version of a node whose record an earlier server wrote. */
export const unknownVersion = "";

/** Only the later builds of 0.2.0 have these. Their agents send a WireGuard key. */
const ofLaterBuilds: readonly Capability[] = ["wireguard", "links"];

const withKey: Release = { version: unknownVersion, capabilities: capabilitiesOfVersion("0.2.0") };
const withoutKey: Release = { version: unknownVersion, capabilities: [] };

/** Returns the capabilities that a release of this version or an earlier one introduced. */
function capabilitiesOfVersion(version: string): Capability[] {
  if (!/^\d+\.\d+\.\d+/.test(version)) return [];
  return capabilities.filter((each) => compareVersions(featureOf(each).since, version) <= 0);
}

export function releaseOfHello(hello: Hello): Release {
  const sent = releaseOfServer(hello);
  if (hello.capabilities.length > 0 || hello.wireguard) return sent;
  return {
    ...sent,
    capabilities: sent.capabilities.filter((each) => !ofLaterBuilds.some((later) => later === each)),
  };
}

export function releaseOfServer(server: ServerRecord | Pick<Welcome, "version" | "capabilities">): Release {
  const { version, capabilities: sent = [] } = server;
  if (sent.length > 0) return { version, capabilities: sent };
  return { version, capabilities: version.startsWith("0.2.") ? withKey.capabilities : [] };
}

/**
 * An earlier server stores no release, and 0.1.0 no WireGuard key either. The result is then what both the agent and
 * its server certainly have, which is what the node can use.
 */
export function releaseOfNode({ release, wireguard }: FabricIdentity): Release {
  return release ?? (wireguard ? withKey : withoutKey);
}

export function offers(release: Pick<Release, "capabilities">, capability: Capability): boolean {
  return release.capabilities.includes(capability);
}
