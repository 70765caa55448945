/**
 * Lists how the messages of errors begin. An operation is often passed down, so the list follows the names that the
 * source uses for it: a variable, a property, or the parameter of a function in any file.
 */
import { type ESTree, parseAst } from "vite";
import type { SourceFile } from "./source-files.ts";

export interface Opening {
  readonly path: string;
  /** Has `X` in the place of each value. */
  readonly text: string;
  /** False for a whole message. */
  readonly isOperation: boolean;
}

const operationName = /^(action|operation)$/;

export function errorOpenings(files: readonly SourceFile[]): Opening[] {
  const parsed = files
    .filter(({ path, text }) => path.endsWith(".ts") && /FabricError\(|\b(action|operation)\b/.test(text))
    .map(({ path, text }) => ({ path, nodes: nodesOf(parseAst(text, { lang: "ts" })) }));
  const everywhere = new Map(parsed.flatMap(({ nodes }) => operationParameters(nodes)));
  return parsed.flatMap(({ path, nodes }) => {
    const positions = new Map([...everywhere, ...operationParameters(nodes)]);
    const found = (node: ESTree.Node | null | undefined, isOperation: boolean) =>
      textsOf(node).map((text) => ({ path, text, isOperation }));
    return nodes.flatMap((node) => {
      if (node.type === "NewExpression" && nameOf(node.callee) === "FabricError")
        return found(node.arguments[1], false);
      if (node.type === "CallExpression")
        return found(node.arguments[positions.get(nameOf(node.callee)) ?? -1], true);
      if (node.type === "VariableDeclarator" && operationName.test(nameOf(node.id)))
        return found(node.init, true);
      if (node.type === "Property" && operationName.test(nameOf(node.key))) return found(node.value, true);
      return [];
    });
  });
}

/** Returns the position of the operation among the parameters of each function; -1 if it has none. */
function operationParameters(nodes: readonly ESTree.Node[]): (readonly [string, number])[] {
  const entry = (name: ESTree.Node | null, parameters: readonly ESTree.Node[]) =>
    [nameOf(name), parameters.findIndex((each) => operationName.test(nameOf(each)))] as const;
  return nodes.flatMap((node) => {
    if (node.type === "FunctionDeclaration") return [entry(node.id, node.params)];
    if (node.type === "MethodDefinition") return [entry(node.key, node.value.params)];
    return [];
  });
}

function nodesOf(value: unknown, all: ESTree.Node[] = []): ESTree.Node[] {
  if (typeof value !== "object" || value === null) return all;
  if ("type" in value) all.push(value as ESTree.Node);
  for (const child of Object.values(value)) nodesOf(child, all);
  return all;
}

function nameOf(node: ESTree.Node | null): string {
  if (node?.type === "MemberExpression") return nameOf(node.property);
  return node?.type === "Identifier" || node?.type === "PrivateIdentifier" ? node.name : "";
}

function textsOf(node: ESTree.Node | null | undefined): string[] {
  if (node?.type === "ConditionalExpression") return [node.consequent, node.alternate].flatMap(textsOf);
  if (node?.type === "TemplateLiteral") return [node.quasis.map(({ value }) => value.cooked).join("X")];
  return node?.type === "Literal" && typeof node.value === "string" ? [node.value] : [];
}
