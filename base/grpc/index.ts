/** The parts of gRPC that the control protocol and the health probes share. The client of etcd uses the status codes. */
export { allocateFrame, encodeFrame, FrameReader } from "./frames.ts";
export { outliveStreams } from "./outlive-streams.ts";
export { type CallStatus, errorKey, fromHeaders, statusCode, toHeaders } from "./status.ts";
