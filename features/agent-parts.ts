/**
 * The parts of the agent, in order. A part stands after the parts that it needs. Parts open, start and serve from top to
 * bottom; they stop and are purged from bottom to top. A new part goes to the end, unless a comment here says otherwise.
 */

import {
  type AgentPart,
  barrierPart,
  blocksPart,
  catalogPart,
  cniPart,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  descriptorsPart,
  dnsPart,
  dottedNamesPart,
  hostWatchPart,
  httpPart,
  journalPart,
  knownServersPart,
  leavePart,
  memoryPart,
  nodePart,
  observationsPart,
  ownAddressPart,
  ownRecordsPart,
  ownServerPart,
  rangesPart,
  registrationsPart,
  releasesPart,
  rightsPart,
  standbyPart,
  statusPart,
  tenantReportPart,
  tenantServicesPart,
  underlayPart,
} from "../daemon/agent/index.ts";
import { certificateFilesPart, configurationPart, faultsPart, filesPart } from "../daemon/process/index.ts";
import { publicAddressesPart } from "./addresses/agent/public/part.ts";
import { serviceAddressesPart } from "./addresses/agent/service/part.ts";
import { bgpPart } from "./bgp/agent/part.ts";
import { closedDefaultsPart } from "./closed-defaults/agent/part.ts";
import { gapPart } from "./conntrack/gap-part.ts";
import { flowsPart } from "./conntrack/part.ts";
import { conntrackRoomPart } from "./conntrack/room/part.ts";
import { consulMovePart } from "./consul-move/agent/part.ts";
import { containerRoutesPart } from "./container-routes/part.ts";
import { enginePart } from "./docker/engine-part.ts";
import { managedNetworksPart } from "./docker/managed-networks/part.ts";
import { netavarkPart } from "./docker/netavark/part.ts";
import { containersPart, dockerDriverPart, registrarPart } from "./docker/part.ts";
import { podmanPart } from "./docker/podman/part.ts";
import { routedClientsPart } from "./docker/routed-clients-part.ts";
import { swarmServicesPart } from "./docker/swarm/part.ts";
import { egressNamesPart } from "./egress-names/part.ts";
import { fastPathPart } from "./fast-path/part.ts";
import { flowLogPart } from "./flow-log/agent/part.ts";
import { hostPortsPart } from "./host-ports/part.ts";
import { kubernetesPart } from "./kubernetes/agent/part.ts";
import { podsPart } from "./kubernetes/agent/pods/part.ts";
import { kubernetesServicesPart } from "./kubernetes/agent/services/part.ts";
import { openServicesPart } from "./open-access/agent/part.ts";
import { pathsPart } from "./paths/part.ts";
import { peersPart } from "./peers/agent/part.ts";
import { policyPart } from "./policy/agent/part.ts";
import { routesPart } from "./routes/agent/part.ts";
import { runtimeDefaultsPart } from "./runtime-defaults/agent/part.ts";
import { tenantFloorPart } from "./tenants/agent/part.ts";
import { tracePart } from "./trace/index.ts";
import { wireguardKeyPart } from "./wireguard/key-part.ts";
import { wireguardPart } from "./wireguard/part.ts";

export const agentParts: readonly AgentPart[] = [
  // Validates options, so it precedes the first part that creates a file.
  underlayPart,
  journalPart,
  nodePart,
  enginePart,
  kubernetesPart,
  registrationsPart,
  wireguardKeyPart,
  // Its start waits for a server, so the parts below start with a current view where there is one.
  connectionPart,
  dataplanePart,
  // Its start finds the host's own ranges, so it precedes every part that adds a route.
  rangesPart,
  containerNamesPart,
  dottedNamesPart,
  ownRecordsPart,
  tenantServicesPart,
  blocksPart,
  containersPart,
  policyPart,
  podsPart,
  flowsPart,
  gapPart,
  conntrackRoomPart,
  fastPathPart,
  wireguardPart,
  routesPart,
  bgpPart,
  pathsPart,
  publicAddressesPart,
  serviceAddressesPart,
  tenantFloorPart,
  peersPart,
  containerRoutesPart,
  cniPart,
  netavarkPart,
  swarmServicesPart,
  dockerDriverPart,
  routedClientsPart,
  catalogPart,
  rightsPart,
  tenantReportPart,
  kubernetesServicesPart,
  egressNamesPart,
  dnsPart,
  // After a restart, DNS answers from here on. These three wait for the store and for the engines' lists of containers.
  ownServerPart,
  openServicesPart,
  podmanPart,
  registrarPart,
  managedNetworksPart,
  hostPortsPart,
  leavePart,
  tracePart,
  flowLogPart,
  closedDefaultsPart,
  runtimeDefaultsPart,
  releasesPart,
  knownServersPart,
  ownAddressPart,
  standbyPart,
  statusPart,
  hostWatchPart,
  observationsPart,
  descriptorsPart,
  faultsPart,
  filesPart,
  memoryPart,
  configurationPart,
  certificateFilesPart,
  consulMovePart,
  barrierPart,
  httpPart,
];
