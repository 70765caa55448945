/**
 * Turns the ES modules that esbuild writes into plain scripts, which `launch.ts` loads several times faster than Node loads
 * modules. esbuild splits only ES modules, and its CommonJS has a getter per export.
 *
 * A script is one function `($load, $import, $meta)` that returns its exports. Importers copy these values, so no chunk may assign
 * to an export after it has loaded; `bundle.test.ts` checks this. All code moves down by one line and keeps its columns.
 */

const leadingImports = /^(?:import\s*(?:\{[^}]*\}\s*from\s*)?"[^"]+";\s*)*/;
const oneImport = /import\s*(?:\{([^}]*)\}\s*from\s*)?"\.\/([^"]+)"/g;
const exportList = /\bexport\s*\{([^}]*)\};\s*$/;
/** The last statement of a CommonJS package that is loaded on demand. */
const defaultExport = /\bexport\s+default\s+([\w$]+\(\));\s*$/;
const dynamicImport = /\bimport(?=\(\s*"(?:\.\/[\w.-]+\.js|node:[\w/]+)")/g;

/** `isEmpty` tells which chunks need not be loaded. */
export function asScript(module: string, isEmpty: (chunk: string) => boolean): string {
  const [imports = ""] = leadingImports.exec(module) ?? [];
  const loads = [...imports.matchAll(oneImport)].map(([, list, chunk = ""]) => {
    if (list === undefined) return isEmpty(chunk) ? "" : `$load("${chunk}");`;
    return `const{${members(list, (from, to) => `${from}:${to}`)}}=$load("${chunk}");`;
  });
  const blank = imports.replace(/.*\n/g, "\n").replace(/./g, " ");
  const body = module
    .slice(imports.length)
    .replace(dynamicImport, () => "$chunk")
    .replace(defaultExport, "return{default:$1};")
    .replace(exportList, (_, list: string) => `return{${members(list, (from, to) => `${to}:${from}`)}};`);
  return `(function($load,$import,$meta){"use strict";${loads.join("")}\n${blank}${body}\nreturn{}})`;
}

/** Rewrites the renamed members of a list such as `a, b as c`. */
function members(list: string, renamed: (from: string, to: string) => string): string {
  return list.replace(/([\w$]+)\s+as\s+([\w$]+)/g, (_, from, to) => renamed(from, to)).replace(/\s/g, "");
}
