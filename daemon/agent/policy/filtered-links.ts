/** Delays each new interface until the packet filter has the policies of its endpoint. */
import type { EndpointSpec } from "../../../overlay/index.ts";
import type { EndpointLinks } from "../../../plugins/index.ts";

/** An attachment fails when `admit` does, because its interface would stay closed. */
export function filteredLinks(
  links: EndpointLinks,
  admit: (spec: EndpointSpec) => Promise<void>,
): EndpointLinks {
  return {
    attach: async (spec) => {
      await admit(spec);
      return links.attach(spec);
    },
    detach: (target, onWithdrawn) => links.detach(target, onWithdrawn),
    check: (spec) => links.check(spec),
  };
}
