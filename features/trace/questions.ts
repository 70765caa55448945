/** The questions that nodes ask each other for a trace, and their answers. Both are checked, and unknown fields ignored. */
import * as z from "zod";
import { traceEndShape, traceHopShape } from "../../api/index.ts";
import { isIp, parseIp } from "../../base/addr/index.ts";

const port = z.int().min(1).max(65_535).exactOptional();
const end = z.object({ ...traceEndShape.shape, address: z.string().refine(isIp).transform(parseIp) });
const hops = z.array(z.object(traceHopShape.shape)).max(100);

/** `from`: an address of this node's containers, or its name. */
const probe = {
  from: z.string().max(253),
  to: z.string().max(253),
  port,
  /** The sender is a container of this tenant. */
  tenant: z.string().max(64).exactOptional(),
  askedBy: z.string().max(255).exactOptional(),
};

export const nodeQuestion = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("send"), ...probe }),
  z.object({ kind: z.literal("receive"), own: end, other: end, port, isSilent: z.boolean() }),
  z.object({ kind: z.literal("send-again"), ...probe, to: end.shape.address }),
  z.object({ kind: z.literal("source-drops") }),
]);
export type NodeQuestion = z.infer<typeof nodeQuestion>;

export const sendAnswer = z.object({
  own: end,
  other: end.exactOptional(),
  port,
  isSilent: z.boolean(),
  hops,
  /** Judged last, after the hops of the receiver. */
  probes: hops,
});
export type SendAnswer = z.infer<typeof sendAnswer>;

export const receiveAnswer = z.object({ own: end, hops });
export type ReceiveAnswer = z.infer<typeof receiveAnswer>;

export const sourceDropsAnswer = z
  .array(z.object({ name: z.string().max(100), text: z.string().max(1000), packets: z.number() }))
  .max(100);
