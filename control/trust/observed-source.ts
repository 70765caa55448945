/** The calls by which a machine learns from which address its connections reach a server, as in STUN (RFC 8489). */
import { create } from "@bufbuild/protobuf";
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { enrollmentService, renewalService } from "../control-service.ts";
import { ObserveRequestSchema } from "../proto/gen/fabric_pb.ts";
import { ask } from "./certificate-calls.ts";
import { type ServerTls, unverifiedTls } from "./server-tls.ts";

const action = "ask a server for the address of this machine";

/** Returns the address in `ADDRESS:PORT`. A listener for both families shows IPv4 as `::ffff:192.0.2.1`. */
export function sourceOf(text: string): Ip | undefined {
  const host = text.replace(/:\d+$/, "").replace(/^::ffff:(?=.*\.)/, "");
  return isIp(host) ? parseIp(host) : undefined;
}

/** Asks with a node's certificate. @throws CONTROL_UNAVAILABLE */
export async function askForSource(server: string, tls: ServerTls): Promise<Ip | undefined> {
  const { source } = await ask(server, tls, renewalService.observe, create(ObserveRequestSchema), action);
  return sourceOf(source);
}

/**
 * Asks as a server that cannot open its store, and so has no certificate. The connection is not verified, so both texts
 * must authenticate themselves. @throws as `askForSource`
 */
export async function askAsMember(server: string, json: string): Promise<string> {
  const request = create(ObserveRequestSchema, { json });
  return (await ask(server, unverifiedTls(), enrollmentService.observe, request, action)).json;
}
