/** The agents of a Consul site, as its gossip knows them. */
import * as z from "zod";
import { type ConsulApi, read } from "./consul-api.ts";

const membersShape = z.array(z.object({ Name: z.string(), Addr: z.string(), Status: z.number() }));
/** Serf's states of a member. */
export const memberStatus = { alive: 1, left: 3 };

/** @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export function readMembers(consul: ConsulApi): Promise<z.infer<typeof membersShape>> {
  return read(consul, "/v1/agent/members", membersShape);
}
