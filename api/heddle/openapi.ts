/**
 * Generates the OpenAPI 3.1 document of `/v1/heddle/…` from the operations: the same schemas validate requests. For a
 * schema with a transformation, the document shows the format that is sent.
 */
import * as z from "zod";
import type { ZodOpenApiOperationObject, ZodOpenApiPathsObject, ZodOpenApiResponseObject } from "zod-openapi";
import { json } from "../http/route.ts";
import { type Answer, type Operation, operation } from "./operation.ts";
import { errorShape } from "./shapes.ts";

/** Returns the operation that serves the document of all operations, including itself. */
export function documentOperation(operations: readonly Operation[], version: string): Operation {
  const self: Operation = operation({
    id: "openapi",
    needs: "open",
    method: "GET",
    path: "/v1/heddle/openapi.json",
    summary: "Returns this document.",
    answers: {
      200: { description: "The OpenAPI 3.1 document.", schema: z.looseObject({ openapi: z.string() }) },
    },
    handle: async (call) => {
      document ??= openapiDocument([...operations, self], version);
      return json(call, await document);
    },
  });
  let document: Promise<unknown> | undefined;
  return self;
}

async function openapiDocument(operations: readonly Operation[], version: string): Promise<unknown> {
  const { createDocument } = await import("zod-openapi");
  const paths: ZodOpenApiPathsObject = {};
  for (const one of operations)
    paths[one.path] = { ...paths[one.path], [one.method.toLowerCase()]: describe(one) };
  const info = {
    title: "Heddle",
    version,
    description: "Heddle's own API. Consul's API on the same port is described in docs/guides/consul-api.md.",
    license: { name: "Apache-2.0", identifier: "Apache-2.0" },
  };
  // OpenAPI can describe the items of a stream only from 3.2 on.
  const text = JSON.stringify(createDocument({ openapi: "3.1.0", info, paths }));
  return JSON.parse(text.replaceAll('"itemSchema":', '"x-event-data":'));
}

function describe({
  id,
  summary,
  path,
  argument,
  query,
  body,
  answers,
}: Operation): ZodOpenApiOperationObject {
  const [, name] = /\{(\w+)\}$/.exec(path) ?? [];
  const rest = z.string().describe(`${argument?.description} Slashes need no encoding.`);
  const content =
    body === "bytes" ? { "application/octet-stream": {} } : body && { "application/json": { schema: body } };
  const all = { ...answers, default: { description: "The error.", schema: errorShape } };
  return {
    operationId: id,
    summary,
    requestParams: {
      ...(name && { path: z.object({ [name]: argument?.mayBeEmpty ? rest : rest.min(1) }) }),
      query,
    },
    ...(content && { requestBody: { required: true, content } }),
    responses: Object.fromEntries(
      Object.entries(all).map(([status, answer]) => [status, responseOf(answer)]),
    ),
  };
}

function responseOf({ description, schema, mediaType, events }: Answer): ZodOpenApiResponseObject {
  if (schema) return { description, content: { "application/json": { schema } } };
  if (mediaType === undefined) return { description };
  return {
    description,
    content: { [mediaType]: { schema: { type: "string" }, ...(events && { itemSchema: events }) } },
  };
}
