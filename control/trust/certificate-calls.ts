/** A node's certificate calls to a server: get the authorities, enroll, renew. */
import { create } from "@bufbuild/protobuf";
import { allowanceMs } from "../../base/clock/index.ts";
import { enrollmentService, renewalService } from "../control-service.ts";
import type { CalledMethod } from "../grpc/client-call.ts";
import { GrpcClient } from "../grpc/grpc-client.ts";
import {
  type AuthoritiesReply,
  AuthoritiesRequestSchema,
  type EnrollRequest,
  EnrollRequestSchema,
  RenewRequestSchema,
} from "../proto/gen/fabric_pb.ts";
import type { IssuedCertificate } from "./certificate-issuer.ts";
import { type ServerTls, unverifiedTls } from "./server-tls.ts";

const callMs = 10_000;
/** Far above a chain of certificates. */
const messageMaxBytes = 1024 * 1024;

/**
 * Returns the authorities that may verify a server's certificate. The connection itself is not verified.
 * @param since fingerprint of an authority whose successors are wanted
 * @throws CONTROL_UNAVAILABLE
 */
export function askForAuthorities(
  server: string,
  since = "",
  signal?: AbortSignal,
): Promise<AuthoritiesReply> {
  const message = create(AuthoritiesRequestSchema, { since });
  return ask(
    server,
    unverifiedTls(),
    enrollmentService.authorities,
    message,
    `join through server ${server}`,
    signal,
  );
}

export function askToReturn(
  server: string,
  tls: ServerTls,
  { node, request }: { readonly node: string; readonly request: string },
): Promise<IssuedCertificate> {
  const message = create(RenewRequestSchema, { node, request });
  return ask(server, tls, enrollmentService.return, message, `readmit node "${node}"`);
}

export function askToEnroll(
  server: string,
  tls: ServerTls,
  join: { readonly node: string; readonly secret: string; readonly request: string } & (
    | ({ readonly tokenId: string } & Partial<
        Pick<EnrollRequest, "isEphemeral" | "earlierGeneration" | "earlierUntilMs">
      >)
    | { readonly cluster: string }
  ),
): Promise<IssuedCertificate> {
  const message = create(EnrollRequestSchema, join);
  return ask(server, tls, enrollmentService.enroll, message, `admit node "${join.node}"`);
}

export function askToRenew(
  server: string,
  tls: ServerTls,
  { node, request }: { readonly node: string; readonly request: string },
): Promise<IssuedCertificate> {
  const message = create(RenewRequestSchema, { node, request });
  return ask(server, tls, renewalService.renew, message, `renew the certificate of node "${node}"`);
}

export function askForServing(
  server: string,
  tls: ServerTls,
  { node, request }: { readonly node: string; readonly request: string },
): Promise<IssuedCertificate> {
  const message = create(RenewRequestSchema, { node, request });
  const action = `get a certificate for HTTPS on node "${node}"`;
  return ask(server, tls, renewalService.serving, message, action);
}

/** Makes one call on a connection of its own. */
export async function ask<Request, Reply>(
  server: string,
  tls: ServerTls,
  method: CalledMethod<Request, Reply>,
  request: Request,
  action: string,
  signal?: AbortSignal,
): Promise<Reply> {
  const client = new GrpcClient({ server, tls, messageMaxBytes });
  signal?.addEventListener("abort", () => client.close());
  try {
    await client.reached(callMs);
    return await client.unary(method, request, {
      action,
      timeoutMs: callMs + allowanceMs(client.roundTripMs),
    });
  } finally {
    client.close();
  }
}
