/** A running server without its HTTP listeners, as the rest of its process sees it. With `heddle up` that is an agent. */

import type { ApiOptions, ComponentStatus, LocalBackend, Meter, TrustBackend } from "../../api/index.ts";
import type { Cidr } from "../../base/addr/index.ts";
import type { CertificateIssuer } from "../../control/index.ts";
import type { Registry } from "../../registry/index.ts";
import type { StoreLocation } from "../../store/index.ts";
import type { HostPort } from "../process/host-port.ts";
import type { Replication } from "./replication/replication.ts";
import type { ServerAddress } from "./server-address.ts";
import type { ServerIdentity } from "./server-identity.ts";

export interface LocalServer {
  readonly address: Pick<ServerAddress, "ip" | "publicIp">;
  readonly api: NonNullable<ApiOptions["server"]>;
  readonly trust: TrustBackend;
  /** Certificates of the fabric's authority, for HTTPS of this process. */
  readonly certificates: Pick<CertificateIssuer, "issueServing" | "issueUnrecorded" | "authorities">;
  readonly registry: Pick<Registry, "onChange">;
  /** Lists this server in the service `consul` until it stops. */
  announce(identity: Omit<ServerIdentity, "address">): Promise<void>;
  /** `ServerStore.moveTo`, for callers that are not parts. */
  moveStore(target: StoreLocation): Promise<void>;
  readonly replication: Pick<Replication, "member">;
  status(): Promise<readonly ComponentStatus[]>;
  readonly metrics: Meter;
  /** The backends that parts add to the routes about this process. An agent has its own. */
  readonly localApi: Partial<LocalBackend>;
  /** Pools of the default network at startup. */
  readonly containerPools: readonly Cidr[];
  /** Address for agents of this host. */
  readonly localAddress: string;
  /** Address for agents of other hosts. */
  readonly grpc: HostPort | undefined;
}
