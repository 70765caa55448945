/**
 * Maps an instance of the catalog to a Mesos task:
 *
 * - The name of its service is the name of the task.
 * - Its metadata `framework` names the framework (default `marathon`), and `protocol` the protocol of its port (default
 *   both).
 * - Its ports are the task's ports, each with its name. An instance with a single port uses its tags as names.
 *
 * Instances of one service may belong to different frameworks. A canonical name identifies one instance: the task, a
 * hash of the instance, and a hash of its node, as in Mesos-DNS. It is resolved by comparing the hashes of the
 * service's instances.
 */
import { instanceKey, type ServiceInstance } from "../catalog/catalog-reader.ts";
import { textHash } from "../catalog/stable-subset.ts";
import type { MesosProtocol } from "./mesos-name.ts";

const defaultFramework = "marathon";

export function frameworkOf({ meta }: ServiceInstance): string {
  return (meta?.["framework"] || defaultFramework).toLowerCase();
}

export function hasProtocol({ meta }: ServiceInstance, protocol: MesosProtocol): boolean {
  const own = meta?.["protocol"]?.toLowerCase();
  return own === undefined || own === "" || own === protocol;
}

/** All ports, or those with this name (in lower case). */
export function portsOf(
  { port, ports, tags }: ServiceInstance,
  name?: string,
): readonly { readonly name?: string; readonly port: number }[] {
  const isRequested = (own: string) => name === undefined || own.toLowerCase() === name;
  if (ports) return ports.filter((each) => isRequested(each.name));
  return name === undefined || tags.some(isRequested) ? [{ port }] : [];
}

export function canonicalLabel(task: string, instance: ServiceInstance): string {
  return `${task}-${hashText(instanceKey(instance))}-s${hashText(instance.node)}`;
}

/** Returns the task of a label that may be canonical; undefined if it cannot be. */
export function taskOfCanonical(label: string): string | undefined {
  return /^(.+)-[0-9a-z]{7}-s[0-9a-z]{7}$/.exec(label)?.[1];
}

function hashText(text: string): string {
  return textHash(text, 0).toString(36).padStart(7, "0");
}
