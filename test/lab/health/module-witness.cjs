/**
 * Loaded with `--require` into each thread of a Heddle process under test. The bundle's loader creates one `vm.Script` for each
 * chunk that it loads, so a second one of the same file is a second instance of its modules. This file is no TypeScript,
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
    const filename = options?.filename;
    if (!filename?.startsWith("file:")) return;
    if (loaded.has(filename)) writeSync(2, `module loaded twice: ${filename}\n`);
    loaded.add(filename);
  }
};
