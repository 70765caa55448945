/** `/v1/heddle/explain`: explains the answer of this node's DNS to a question. */
import * as z from "zod";
import { isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { typeNumber } from "../../dns/index.ts";
import { assertReadableSources } from "../access/hidden-services.ts";
import { json } from "../http/route.ts";
import type { LocalBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";

const ednsDefaultBytes = 1232;

const explainQuery = z.strictObject({
  name: z
    .string()
    .max(1024)
    .transform((name) => (name.endsWith(".") ? name.slice(0, -1) : name))
    .describe("Queried name."),
  type: z
    .string()
    .transform((text, context) => {
      const number = typeNumber(text);
      if (number !== undefined) return number;
      context.addIssue({ code: "custom", message: "expected a record type such as SRV or TYPE65" });
      return z.NEVER;
    })
    .exactOptional()
    .describe("Queried record type. Default: A."),
  client: z
    .string()
    .refine(isIp, "expected an IP address")
    .transform(parseIp)
    .exactOptional()
    .describe("Address of the client. Default: 127.0.0.1."),
  transport: z.enum(["udp", "tcp"]).exactOptional().describe("Default: udp."),
  edns: z
    .string()
    .regex(/^\d{1,5}$/, "expected a number of bytes")
    .transform(Number)
    .refine((bytes) => bytes <= 65_535, "expected at most 65535")
    .exactOptional()
    .describe(
      `UDP payload size that the client advertises with EDNS, in bytes; 0 for a client without EDNS. Default: ${ednsDefaultBytes}.`,
    ),
});

const instance = z.strictObject({
  node: z.string(),
  id: z.string(),
  address: z.string(),
  port: z.int(),
  status: z.enum(["passing", "warning", "critical"]),
  verdict: z
    .enum([
      "named",
      "panic",
      "subset",
      "other-tag",
      "other-port",
      "other-zone",
      "other-network",
      "maintenance",
      "node-down",
      "critical",
      "warning",
      "damped",
      "unreachable",
    ])
    .describe("Why the answer includes the instance (`named`, `panic`) or leaves it out (all other values)."),
  failing: z.array(z.strictObject({ id: z.string(), name: z.string(), status: z.string() })),
});

const explanation = z.strictObject({
  question: z.strictObject({
    name: z.string(),
    type: z.string(),
    client: z.string(),
    transport: z.string(),
    ednsBytes: z.int(),
  }),
  parsed: z.strictObject({
    dialect: z.string(),
    domain: z.string(),
    kind: z.string(),
    parts: z.record(z.string(), z.string()),
  }),
  lookups: z.array(
    z.strictObject({
      source: z.string(),
      found: z.int().exactOptional(),
      tookMs: z.number(),
      ageMs: z.number().exactOptional(),
    }),
  ),
  staleForMs: z.number().exactOptional(),
  hidden: z.array(z.string()).exactOptional().describe("Reasons why ACLs withheld results of the lookups."),
  choices: z.array(
    z.strictObject({ instances: z.array(instance), panic: z.boolean(), panicThreshold: z.number() }),
  ),
  path: z.strictObject({
    kind: z.enum(["own", "forwarded", "refused", "failed"]),
    forwards: z.array(z.strictObject({ name: z.string(), tookMs: z.number(), failed: z.boolean() })),
    ready: z.boolean(),
  }),
  ttl: z.strictObject({ seconds: z.int(), reason: z.string() }),
  order: z.string(),
  size: z.strictObject({
    wholeBytes: z.int(),
    limitBytes: z.int(),
    limitReason: z.string(),
    answers: z.int(),
    answersSent: z.int(),
    truncated: z.boolean(),
  }),
  reply: z.strictObject({
    rcode: z.string(),
    outcome: z.enum(["answer", "nodata", "nxdomain", "servfail", "refused", "other"]),
    meaning: z.string(),
    answers: z.array(z.string()),
    authorities: z.array(z.string()),
    additionals: z.array(z.string()),
  }),
});

/** @param local state of the responding process */
export function explainOperation(local: LocalBackend | undefined): Operation {
  return operation({
    id: "explain",
    needs: "agent:read",
    method: "GET",
    path: "/v1/heddle/explain",
    summary: "Explains how this node's DNS server answers a query.",
    query: explainQuery,
    answers: { 200: { description: "The DNS response and how it was built.", schema: explanation } },
    handle: async (call, { query }) => {
      if (!local?.explain)
        throw new FabricError(
          "API_NO_AGENT",
          "explain a name: this process runs no DNS server; use an agent",
        );
      const {
        name,
        type = 1,
        client = parseIp("127.0.0.1"),
        transport = "udp",
        edns = ednsDefaultBytes,
      } = query;
      const found = await local.explain({ name, type, client, transport, ednsBytes: edns });
      assertReadableSources(
        found.lookups.map(({ source }) => source),
        call.rights(),
      );
      return json(call, found);
    },
  });
}
