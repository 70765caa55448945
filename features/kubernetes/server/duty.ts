/** A duty: work for one Kubernetes cluster that the elected server performs for all. */
import type { Clock } from "../../../base/clock/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { CertificateIssuer } from "../../../control/index.ts";
import type { Log, ServiceAccount } from "../../../daemon/process/index.ts";
import type { PoolAuthority } from "../../../ipam/index.ts";
import type { PublicAddressBook, Registry } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { KubernetesClient } from "../client/client.ts";

export interface DutyContext {
  /** The name of the cluster. */
  readonly cluster: string;
  readonly client: KubernetesClient;
  /** The ServiceAccount of the cluster's agents. */
  readonly account: ServiceAccount;
  /** Whether LoadBalancers without a class get public addresses. */
  readonly isDefaultLoadBalancer: boolean;
  readonly hasAcl: boolean;
  readonly publicAddresses: PublicAddressBook;
  /** Refuses writes once another server is elected. */
  readonly store: Store;
  readonly registry: Registry;
  readonly pools: PoolAuthority;
  readonly issuer: CertificateIssuer;
  readonly clock: Clock;
  readonly log: Log;
}

export interface Duty {
  /** Returns problems for the status, each as `<cause>; <what to do>`. Watches report their own. */
  problems?(): readonly Fault[];
  /** Stops its watches and its work. */
  close(): void | Promise<void>;
}
