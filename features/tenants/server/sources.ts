/** The parts of a server that hold what tenants own. */
import type { ServerBackends } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import type { TenantScope } from "../../../base/tenancy/index.ts";
import type { CertificateIssuer } from "../../../control/index.ts";
import type { NodeReports, ServerWatch } from "../../../daemon/server/index.ts";
import type { DeclaredMember, PublicAddressBook } from "../../../registry/index.ts";
import type { Compare, Store } from "../../../store/index.ts";
import type { PeerDirectory } from "../../peers/server/directory.ts";
import type { StoredPolicies } from "../../policy/server/stored-policies.ts";

export interface DeclaredSets {
  list(): Promise<readonly { readonly name: string }[]>;
  /** Returns each set by its name. */
  read(): Promise<ReadonlyMap<string, { readonly members: readonly DeclaredMember[] }>>;
  /** Deletes the set, and leaves its members. */
  release(name: string): Promise<void>;
}

export interface TenantSources
  extends Required<Pick<ServerBackends, "registry" | "writer" | "fabric" | "addresses" | "links">>,
    Pick<ServerBackends, "acl"> {
  readonly issuer: Pick<CertificateIssuer, "tokens" | "nodesOfTenants" | "revoke">;
  readonly store: Store;
  readonly clock: Clock;
  readonly reports: Pick<NodeReports, "share">;
  readonly policies: () => Promise<StoredPolicies>;
  readonly peers: () => Promise<PeerDirectory>;
  readonly sets: () => DeclaredSets | undefined;
  /** Throws if another feature cannot have tenants now. Otherwise returns the conditions under which that stays so. */
  readonly admit: (action: string) => Promise<readonly Compare[]>;
  readonly publicAddresses: Pick<PublicAddressBook, "owners" | "release">;
  readonly watch: Pick<ServerWatch, "overdueNodes">;
  /** Returns the result of all parts' hook `tenantProblems`. */
  readonly problems: (tenants: readonly TenantScope[]) => Promise<readonly OwnedProblem[]>;
  readonly httpsPort: number | undefined;
}
