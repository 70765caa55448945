/** The question by which the dry run of an upgrade learns what the finish changes for the containers of a node. */
import * as z from "zod";

export const changesQuestion = { kind: "closing-runtimes" } as const;

export const changesAnswer = z.object({
  lists: z.array(z.string()),
  ownDns: z.array(z.string()),
  images: z.array(z.string()),
  members: z.array(z.string()),
  services: z.array(z.string()),
});

export type RuntimeChanges = z.infer<typeof changesAnswer>;
