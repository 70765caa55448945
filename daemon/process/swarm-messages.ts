/** The question by which servers and workers learn a Swarm's networks from the agent of a manager. A worker lists only those that it uses. */
import * as z from "zod";

export const swarmQuestionShape = z.object({
  kind: z.literal("swarm-networks"),
  /** The answer has only networks with these names. */
  names: z.array(z.string()),
});

const swarmNetworkShape = z.object({
  id: z.string(),
  name: z.string(),
  driver: z.string(),
  isInternal: z.boolean(),
  /** Set for a network of Heddle: the name of the network that has its configuration on each host. */
  config: z.string().optional(),
  /** For a network of Heddle: the first services that use it. */
  services: z.array(z.string()),
});
export type SwarmNetwork = z.infer<typeof swarmNetworkShape>;

/** Null from a host that is no manager. */
export const swarmAnswerShape = z
  .object({
    /** The manager's ID in its Swarm. */
    nodeId: z.string(),
    networks: z.array(swarmNetworkShape),
  })
  .nullable();

export function swarmQuestion(names: readonly string[]): string {
  return JSON.stringify({ kind: "swarm-networks", names });
}
