/** The parts of gRPC that the control protocol and the client of etcd share. */
export { CallSessions } from "./call-sessions.ts";
export { allocateFrame, encodeFrame, FrameReader } from "./frames.ts";
export { outliveStreams } from "./outlive-streams.ts";
export { type CallStatus, errorKey, fromHeaders, statusCode, toHeaders } from "./status.ts";
