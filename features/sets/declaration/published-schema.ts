/** The schema of a declaration in the forms that editors read: JSON Schema, and TypeScript types derived from it. */
import { basename } from "node:path";
import * as z from "zod";
import { declarationShape } from "./schema.ts";

type Schema = z.core.JSONSchema.JSONSchema;

/** Draft 7 is the latest that common editors support in full. */
export function declarationJsonSchema(): Schema {
  const schema = z.toJSONSchema(declarationShape, { io: "input", target: "draft-7" });
  return { ...schema, title: "Heddle declaration" };
}

export function declarationTypes(): string {
  const header = "/** The default export of a module for `heddle plan` and `heddle apply`. */";
  const schema = declarationJsonSchema();
  // A shape that the API shares has a name, and stands under it in `definitions`.
  const inlined = JSON.parse(JSON.stringify(schema), (_, value) =>
    value?.$ref ? Object(schema["definitions"])[basename(value.$ref)] : value,
  );
  return `${header}\nexport type Declaration = ${typeOf(inlined, "")};\n`;
}

/** Covers the keywords that the schema uses. */
function typeOf(schema: unknown, indent: string): string {
  const { type, anyOf, items, properties, required = [], additionalProperties, ...rest } = schema as Schema;
  const values = rest.const === undefined ? rest.enum : [rest.const];
  if (values) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (anyOf) return anyOf.map((each) => typeOf(each, indent)).join(" | ");
  if (type === "array") return `ReadonlyArray<${typeOf(items, indent)}>`;
  if (type !== "object") return [type ?? "unknown"].flat().join(" | ").replace("integer", "number");
  if (!properties) return `Readonly<Record<string, ${typeOf(additionalProperties, indent)}>>`;
  const inner = `${indent}  `;
  const fields = Object.entries(properties).map(([name, field]) => {
    const { description } = field as Schema;
    const comment = description ? `${inner}/** ${description} */\n` : "";
    const key = /^[\w$]+$/.test(name) ? name : JSON.stringify(name);
    return `${comment}${inner}readonly ${key}${required.includes(name) ? "" : "?"}: ${typeOf(field, inner)};\n`;
  });
  return `{\n${fields.join("")}${indent}}`;
}
