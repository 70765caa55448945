/**
 * Loaded with `--require` into each thread of a Heddle process under test. It reports a file that Node or the bundle's loader
 * evaluates a second time, which makes a second instance of its modules. This file is no TypeScript,
 * because Node's stripping of types would add to the time and the memory that tests measure.
 */
const { writeSync } = require("node:fs");
const vm = require("node:vm");

/** @type {Set<string>} */
const loaded = new Set();

vm.Script = class extends vm.Script {
  /**
   * @param {string} source
   * @param {import("node:vm").ScriptOptions} [options]
   */
  constructor(source, options) {
    super(source, options);
    if (options?.filename?.endsWith(".cjs")) note(options.filename);
  }
};

const load = require.extensions[".js"];
require.extensions[".js"] = (module, file) => {
  note(file);
  load(module, file);
};

/** @param {string} file */
function note(file) {
  if (loaded.has(file)) writeSync(2, `module loaded twice: ${file}\n`);
  loaded.add(file);
}
