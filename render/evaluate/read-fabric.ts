/**
 * Answers a module's questions from complete views, and records what it read and what is missing. Has no state of its own: the
 * same views and the same last instances give the same answers.
 */
import { losslessText } from "../../base/files/index.ts";
import type { Fabric, Node } from "../author.ts";
import type { KeyItem, NodeItem } from "../fabric/view.ts";
import { quoteHaproxy, quoteHaproxyFormat, quoteNginx } from "../templates/quote.ts";
import { ServiceReader } from "./read-services.ts";
import { compare, type FabricData, Reads } from "./reads.ts";

export function readFabric(data: FabricData): { readonly fabric: Fabric; readonly reads: Reads } {
  const reads = new Reads(data);
  const catalog = new ServiceReader(data, reads);
  const fabric: Fabric = {
    service: (name, options = {}) => catalog.service(name, options),
    services: (options = {}) => catalog.services(options),
    key: (name, fallback) => {
      const items = reads.view<KeyItem>({ kind: "keys", prefix: name }, `key ${name}`);
      const found = items?.find(({ key }) => key === name);
      if (items && !found && fallback === undefined) reads.missing.add(`key ${name}`);
      return found ? decodeValue(found) : (fallback ?? "");
    },
    keys: (prefix) => {
      const items = reads.view<KeyItem>({ kind: "keys", prefix }, `the keys below ${prefix}`) ?? [];
      const sorted = items.filter(({ key }) => key !== prefix).toSorted((a, b) => compare(a.key, b.key));
      return Object.fromEntries(sorted.map((item) => [item.key.slice(prefix.length), decodeValue(item)]));
    },
    nodes: () => {
      const items = reads.view<NodeItem>({ kind: "nodes" }, "the nodes") ?? [];
      return items.map(nodeOf).toSorted((a, b) => compare(a.name, b.name));
    },
    datacenters: () => reads.datacenters() ?? [],
    warn: (message) => reads.warnings.add(String(message)),
    quote: { haproxy: quoteHaproxy, haproxyFormat: quoteHaproxyFormat, nginx: quoteNginx },
  };
  return { fabric, reads };
}

function nodeOf({ name, address, alive, meta }: NodeItem): Node {
  return { name, address, alive, meta };
}

function decodeValue({ value }: KeyItem): string {
  return losslessText(Buffer.from(value, "base64"));
}
