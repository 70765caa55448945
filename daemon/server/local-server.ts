/** Parts of the server that the agent of the same process uses directly, with `heddle up`. */
import type { ApiOptions, ComponentStatus, Meter, TrustBackend } from "../../api/index.ts";
import type { CertificateIssuer } from "../../control/index.ts";
import type { Registry } from "../../registry/index.ts";
import type { HostPort } from "../process/host-port.ts";
import type { ServerIdentity } from "./server-identity.ts";

export interface LocalServer {
  readonly api: NonNullable<ApiOptions["server"]>;
  readonly trust: TrustBackend;
  readonly certificates: Pick<CertificateIssuer, "issueServing" | "authorities">;
  readonly registry: Pick<Registry, "onChange">;
  announce(identity: ServerIdentity): Promise<void>;
  components(): readonly ComponentStatus[];
  releaseComponents(): Promise<readonly ComponentStatus[]>;
  readonly meter: Meter;
  /** Address for agents of other hosts. */
  readonly grpc: HostPort | undefined;
}
