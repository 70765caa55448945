/** The share `routes` of a node's report to the servers. Released fields stay. */
import * as z from "zod";

export const shareShape = z.object({
  /** The routes that name this node as a gateway. */
  exits: z.array(
    z.object({
      range: z.string(),
      changedAtMs: z.number(),
      /** The link and the source address of the packets to the range; absent with a `problem`. */
      link: z.string().optional(),
      source: z.string().optional(),
      isDefaultRoute: z.boolean().optional(),
      /** The source addresses of its packets to parts of the range, if they differ from `source`. */
      furtherSources: z.array(z.string()).optional(),
      /** A firewall of the host seems to drop the packets. */
      isBlocked: z.boolean().optional(),
      problem: z.string().optional(),
    }),
  ),
  /** The ranges for which no gateway answers this node. */
  unserved: z.array(z.string()),
});

export type RoutesShare = z.infer<typeof shareShape>;
