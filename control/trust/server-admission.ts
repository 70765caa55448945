/** The call with which a further server asks for its admission. The reply has secrets, so the token's authority pins the peer. */
import { create } from "@bufbuild/protobuf";
import { enrollmentService } from "../control-service.ts";
import { AdmitServerRequestSchema } from "../proto/gen/fabric_pb.ts";
import { ask } from "./certificate-calls.ts";
import { authorityOfToken } from "./enrollment.ts";
import type { JoinToken } from "./join-token.ts";
import { serverTls } from "./server-tls.ts";

export interface JoiningServer {
  readonly name: string;
  readonly address: string;
  /** Empty for releases up to 0.10.0. */
  readonly version: string;
  /** True if the admitting server must only check the request. */
  readonly isProbe: boolean;
  /** Empty if the server joins at `address`. */
  readonly publicAddress: string;
  /** Hexadecimal. */
  readonly greeting: string;
  /** The `ADDRESS:PORT` from which the request has come. */
  readonly source: string;
}

/** Returns the reply as JSON. @throws CONTROL_UNAVAILABLE, CONTROL_IDENTITY_REFUSED, and the server's refusal */
export async function askToAdmitServer(
  server: string,
  token: JoinToken,
  joining: Omit<JoiningServer, "source"> & { readonly claim: string },
): Promise<string> {
  const tls = serverTls(await authorityOfToken(server, token));
  const message = create(AdmitServerRequestSchema, { ...joining, tokenId: token.id, secret: token.secret });
  return (await ask(server, tls, enrollmentService.admitServer, message, "join as a server")).json;
}
