/**
 * BGP with routers outside of the fabric, by BIRD 2. Servers store the peers; the agent of each node configures BIRD,
 * which announces the node's blocks and writes learned routes to the kernel.
 */

export { birdPid } from "./bird-pid.ts";
export { BirdProcess } from "./bird-process.ts";
export type { SpeakerDesired } from "./configuration.ts";
export { DeferredSpeaker } from "./deferred-speaker.ts";
export type { IgnoredRoute } from "./ignored-routes.ts";
export { deleteLearned, isLearned, learnedRoutes } from "./learned-routes.ts";
export { bgpLimits } from "./limits.ts";
export {
  type BgpPeer,
  type BgpPeerChange,
  type BgpPeerSpec,
  bgpPeersPrefix,
  defineBgpPeer,
  hasSessionOptions,
  isBgpPeerOf,
} from "./peer.ts";
export { assertNoDuplicate, BgpPeerStore } from "./peer-store.ts";
export { type PeeringNode, peeringsOf } from "./peering.ts";
export type { Precedence } from "./precedence.ts";
export { birdProtocol, servedMetric } from "./route-marks.ts";
export { familyProblem, sessionProblem } from "./session-faults.ts";
export { type BgpSession, bgpPort, carries } from "./sessions.ts";
export type { SpeakerEvent, SpeakerStatus } from "./speaker.ts";
