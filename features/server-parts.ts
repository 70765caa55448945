/**
 * The parts of the server, in order. A part stands after the parts that it needs. Parts open, start and serve from top to
 * bottom, and stop from bottom to top.
 */
import { certificateFilesPart, configurationPart, faultsPart, filesPart } from "../daemon/process/index.ts";
import {
  addressPart,
  admissionPart,
  apiPart,
  backendsPart,
  backupsPart,
  barrierPart,
  clusterPart,
  controlPart,
  descriptorsPart,
  federationPart,
  issuerPart,
  levelPart,
  machinePart,
  majorityPart,
  nodeReportsPart,
  overviewPart,
  poolsPart,
  presencePart,
  questionsPart,
  recoveryPart,
  registryPart,
  releasesPart,
  replicationPart,
  type ServerPart,
  serverClocksPart,
  serverWatchPart,
  settingsPart,
  singletonsPart,
  storePart,
  tokensPart,
} from "../daemon/server/index.ts";
import { announcementsPart, publicAddressesPart } from "./addresses/server/part.ts";
import { bgpPart } from "./bgp/server/part.ts";
import { closedDefaultsPart } from "./closed-defaults/server/part.ts";
import { consulMovePart } from "./consul-move/server/part.ts";
import { encryptionPart } from "./encryption/part.ts";
import { fabricStatusPart } from "./fabric-status/part.ts";
import { flowLogPart } from "./flow-log/server/part.ts";
import { kubernetesPart } from "./kubernetes/server/part.ts";
import { podNetworkPart } from "./kubernetes/server/pod-network-part.ts";
import { leaseLengthsPart } from "./lease-lengths/part.ts";
import { firstRightsPart } from "./open-access/server/new-fabric.ts";
import { openAccessPart } from "./open-access/server/part.ts";
import { peersPart } from "./peers/server/part.ts";
import { policyPart } from "./policy/server/part.ts";
import { routesPart } from "./routes/server/part.ts";
import { runtimeDefaultsPart } from "./runtime-defaults/server/part.ts";
import { setsPart } from "./sets/part.ts";
import { tenantsPart } from "./tenants/server/part.ts";
import { upgradePart } from "./upgrade/part.ts";

export const serverParts: readonly ServerPart[] = [
  machinePart,
  addressPart,
  replicationPart,
  storePart,
  descriptorsPart,
  faultsPart,
  filesPart,
  configurationPart,
  certificateFilesPart,
  registryPart,
  nodeReportsPart,
  serverWatchPart,
  serverClocksPart,
  poolsPart,
  levelPart,
  firstRightsPart,
  podNetworkPart,
  publicAddressesPart,
  settingsPart,
  announcementsPart,
  issuerPart,
  majorityPart,
  tokensPart,
  federationPart,
  questionsPart,
  barrierPart,
  backendsPart,
  backupsPart,
  clusterPart,
  fabricStatusPart,
  closedDefaultsPart,
  runtimeDefaultsPart,
  policyPart,
  bgpPart,
  encryptionPart,
  leaseLengthsPart,
  peersPart,
  routesPart,
  tenantsPart,
  setsPart,
  consulMovePart,
  openAccessPart,
  // Collects the hook `migrations` of the parts above.
  upgradePart,
  // Collects the hooks `backends` and `operations` of the parts above.
  apiPart,
  kubernetesPart,
  controlPart,
  recoveryPart,
  singletonsPart,
  presencePart,
  overviewPart,
  releasesPart,
  flowLogPart,
  admissionPart,
];
