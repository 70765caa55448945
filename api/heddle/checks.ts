/** `/v1/heddle/checks`: the checks of the fabric with the time of their last change, which Consul's routes lack. */
import * as z from "zod";
import type { CheckEntry } from "../../registry/index.ts";
import type { ContentReads } from "../access/guarded-reads.ts";
import { blockingRead, type ReadContext } from "../blocking/blocking.ts";
import { jsonList } from "../blocking/json-list.ts";
import { type Operation, operation } from "./operation.ts";
import { readParameters } from "./parameters.ts";
import { checkOf, checkShape } from "./shapes.ts";

export function checksOperation(context: ReadContext): Operation {
  return operation({
    id: "listChecks",
    needs: "guarded",
    method: "GET",
    path: "/v1/heddle/checks",
    summary: "Lists checks with their output and the time of their last change of status.",
    query: z.strictObject({
      status: z
        .array(checkShape.shape.status)
        .exactOptional()
        .describe("Only checks with this status. Can be repeated."),
      service: z
        .string()
        .min(1)
        .exactOptional()
        .describe(
          "Only checks that decide the health of this service: those of its instances and their nodes.",
        ),
      node: z.string().min(1).exactOptional().describe("Only checks on this node."),
      ...readParameters,
    }),
    answers: { 200: { description: "Checks, sorted by node.", schema: z.array(checkShape) } },
    handle: (call, { query: { status, service, node } }) =>
      blockingRead(
        context,
        call,
        service === undefined ? { kind: "checks", state: "any" } : { kind: "service", name: service },
        (headers, reads) => {
          const found = checksOf(reads, service, node).filter(
            (check) => status?.includes(check.status) ?? true,
          );
          return jsonList(call, found, checkOf, headers);
        },
      ),
  });
}

function checksOf(reads: ContentReads, service?: string, node?: string): readonly CheckEntry[] {
  if (service === undefined)
    return node === undefined ? reads.checksInState("any") : reads.checksOfNode(node);
  const checks = reads
    .service(service)
    .filter((instance) => node === undefined || instance.node.name.toLowerCase() === node.toLowerCase())
    .flatMap((instance) => instance.checks);
  // The instances of one node share its checks.
  return [...new Set(checks)];
}
