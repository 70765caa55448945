/** The client's location: the node whose agent received the request, and the client's address. */
import type { QueryOrigin } from "../../registry/index.ts";
import type { Call } from "./route.ts";

/** Address of a client behind a forwarding agent, as Consul reads it. */
export const clientAddressHeader = "x-forwarded-for";

/** @param ownNode node of this process, which applies unless an agent forwarded the request */
export function originOf({ request }: Call, ownNode: string): QueryOrigin {
  const { node = ownNode, remote } = request;
  const forwarded = request.headers[clientAddressHeader];
  const first = String(forwarded ?? "")
    .split(",")[0]
    ?.trim();
  const ip = first || remote?.replace(/^::ffff:/, "");
  return { node, ...(ip && { ip }) };
}
