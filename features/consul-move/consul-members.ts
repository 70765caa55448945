/** The agents of a Consul site, as its gossip knows them. */
import * as z from "zod";
import { type ConsulApi, read } from "./consul-api.ts";

const membersShape = z.array(z.object({ Name: z.string(), Addr: z.string(), Status: z.number() }));
/** Serf's states of a member. */
const status = { alive: 1, left: 3 };

/** Returns those that have not left. `node` is the name in Heddle. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function readMembers(consul: ConsulApi) {
  return (await read(consul, "/v1/agent/members", membersShape))
    .filter(({ Status }) => Status !== status.left)
    .map((each) => ({ ...each, node: each.Name.toLowerCase(), isAlive: each.Status === status.alive }));
}
