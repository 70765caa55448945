/** Says who has an address, as the rest of a sentence that begins with the address. */
import { count } from "../../base/text/index.ts";
import type { AddressHolder } from "../heddle/addresses.ts";

export function holderVerdict(holder: AddressHolder): string {
  const { kind, node, network, route, container, service, services, reason } = holder;
  switch (kind) {
    case "container":
      return container
        ? `is ${container.runtime === "peer" ? "peer" : "container"} ${container.name} on ${node}`
        : `is a Docker container on ${node}; its name is not known`;
    case "node":
      return network === undefined
        ? `is node ${node}`
        : `is node ${node}: the source of its own packets to containers`;
    case "gateway":
      return network === undefined
        ? "is the containers' gateway, on every node"
        : `is a gateway of network ${network}`;
    case "service":
      return service === undefined
        ? "is the address of a service that the token may not read"
        : `is the address of service ${service}, which has ${count(services.length, "instance")}`;
    case "quarantined":
      return `is in quarantine on ${node}: a container released it a moment ago`;
    case "reserved":
      return "is reserved: an edge of its pool, or in an excluded range";
    case "shared":
      return `is in the shared network ${network}`;
    case "free":
      return "is free";
    case "outside": {
      const place = node === undefined ? "is outside of the fabric" : `is the external node ${node}`;
      return route === undefined ? place : `${place}, in the range of the route ${route}`;
    }
    case "unobserved":
      return `belongs to node ${node}; its holder was not observed: ${reason}`;
    default:
      return kind satisfies never;
  }
}
