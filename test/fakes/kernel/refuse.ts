/** The fake's refusals, with the messages of Linux, and the link look-up that causes most of them. */
import type { FabricError } from "../../../base/errors/index.ts";
import { describeOperation } from "../../../kernel/describe-operation.ts";
import type { KernelOperation, LinkRef } from "../../../kernel/operation.ts";
import { type ErrnoName, refusal } from "../../../kernel/refusal.ts";
import type { MemoryLink, MemoryNamespace } from "./namespace.ts";

export function refuse(op: KernelOperation, errno: ErrnoName, sentence?: string): FabricError {
  return refusal(describeOperation(op), errno, sentence);
}

/** @throws KERNEL_REFUSED ENODEV */
export function findLink(ns: MemoryNamespace, ref: LinkRef, op: KernelOperation): MemoryLink {
  const link = seekLink(ns, ref);
  if (!link) throw refuse(op, "ENODEV");
  return link;
}

export function seekLink(ns: MemoryNamespace, ref: LinkRef): MemoryLink | undefined {
  return typeof ref === "number" ? ns.links.get(ref) : ns.linkNamed(ref);
}
