/**
 * Interface of this node's agent for the routes under `/v1/agent/`. The daemon implements it with AgentState and
 * health.
 */
import type {
  CheckDefinition,
  CheckRecord,
  CheckStatus,
  ServiceDefinition,
  ServiceRecord,
} from "../../registry/index.ts";

interface RegisterOptions {
  readonly replaceChecks: boolean;
  /**
   * For sources that cannot be sent a refusal, such as labels. A check with a value that cannot be sent is then
   * registered as critical, and this function receives the error.
   */
  readonly onFlawedCheck?: (error: Error) => void;
}

export interface AgentBackend {
  services(): readonly ServiceRecord[];
  service(id: string): ServiceRecord | undefined;
  checks(): readonly CheckRecord[];
  check(id: string): CheckRecord | undefined;
  /** Returns the checks of a service, or for "" those of the node. */
  checksOf(serviceId: string): readonly CheckRecord[];
  /** Calls the listener after each change of a service or a check. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** @throws REGISTRY_INVALID, REGISTRY_LIMIT, and the errors of the node's health checks */
  registerService(definition: ServiceDefinition, options: RegisterOptions): Promise<void>;
  /** @throws REGISTRY_SERVICE_NOT_FOUND */
  deregisterService(id: string): Promise<void>;
  /** `serviceId` is "" for a node check. @throws as registerService, REGISTRY_SERVICE_NOT_FOUND */
  registerCheck(
    definition: CheckDefinition,
    serviceId: string,
    options?: Pick<RegisterOptions, "onFlawedCheck">,
  ): Promise<void>;
  /** @throws REGISTRY_CHECK_NOT_FOUND */
  deregisterCheck(id: string): Promise<void>;
  /** Sets the status of a TTL check manually. @throws REGISTRY_CHECK_NOT_FOUND, HEALTH_CHECK_NOT_MANUAL */
  setCheck(id: string, status: CheckStatus, output: string): Promise<void>;
  /** Reads the definition files again. Absent if the agent has none. @throws FILES_READ_FAILED */
  reload?(): Promise<void>;
}

/** Information about this process, for `/v1/agent/self`. */
export interface SelfInfo {
  readonly node: string;
  /** UUID of the node. */
  readonly id: string;
  readonly address: string;
  readonly datacenter: string;
  readonly version: string;
  /** Whether the process runs a server, with or without an agent. */
  readonly server: boolean;
  readonly meta: Readonly<Record<string, string>>;
  /** The DNS listener for the host. A server without an agent has none. */
  readonly dns?: { readonly ip: string; readonly port: number };
}
