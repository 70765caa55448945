/** The namespaces of one simulated host, and the error that its next operations return. */
import { FabricError } from "../../../base/errors/index.ts";
import { describeOperation } from "../../../kernel/describe-operation.ts";
import type { NetnsPath } from "../../../kernel/index.ts";
import type { KernelOperation } from "../../../kernel/operation.ts";
import { type ErrnoName, refusal } from "../../../kernel/refusal.ts";
import { deleteLink } from "./link-operations.ts";
import { MemoryNamespace } from "./namespace.ts";

export class MemoryHost {
  readonly #namespaces = new Map<NetnsPath, MemoryNamespace>();
  readonly #hasIpv6: boolean;
  #made = 0;
  #applied = 0;
  #fault: { readonly at: number; readonly errno: ErrnoName } | undefined;

  constructor(hasIpv6 = true) {
    this.#hasIpv6 = hasIpv6;
  }

  add(path: NetnsPath): MemoryNamespace {
    const ns = new MemoryNamespace(`memory:${++this.#made}`, this.#hasIpv6);
    this.#namespaces.set(path, ns);
    return ns;
  }

  /** Removes the namespace with its links, and their peers in other namespaces. */
  remove(path: NetnsPath): void {
    const ns = this.#namespaces.get(path);
    if (!ns) return;
    this.#namespaces.delete(path);
    for (const link of [...ns.links.values()]) if (ns.links.has(link.index)) deleteLink(link);
  }

  /** @throws KERNEL_NO_NETNS */
  find(path: NetnsPath): MemoryNamespace {
    const ns = this.#namespaces.get(path);
    if (!ns) {
      throw new FabricError(
        "KERNEL_NO_NETNS",
        `open network namespace ${path}: no such file; start the container first`,
        {
          details: { netns: path },
        },
      );
    }
    return ns;
  }

  /** Operations applied so far, failed ones included. */
  get applied(): number {
    return this.#applied;
  }

  failAt(nth: number, errno: ErrnoName): void {
    this.#fault = { at: this.#applied + nth, errno };
  }

  /** Counts the operation. @throws KERNEL_REFUSED for the operation chosen to fail */
  count(op: KernelOperation): void {
    this.#applied++;
    if (this.#fault?.at === this.#applied) {
      const { errno } = this.#fault;
      this.#fault = undefined;
      throw refusal(describeOperation(op), errno, "fault injected by a test");
    }
  }
}
