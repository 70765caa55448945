/** `heddle plan`, `heddle apply` and `heddle set`. */
import { type Command, Option } from "commander";
import { asksFirst, define, remote } from "./options.ts";
import { thenWait, waitOptions } from "./wait.ts";

const commands = () => import("../commands/declaration.ts");
const file = "file that declares the desired state: YAML, JSON, a .ts module, or - for standard input";
const adopt = "take over declared objects that already exist outside this file's set, instead of refusing";
const replace = "remove the members of a set of the same name, even if it seems to come from another file";

export function defineDeclaration(program: Command): void {
  remote(
    define(
      program,
      "plan",
      "show what `heddle apply` would change",
      "heddle plan fabric.yaml",
      "heddle plan --import fabric.yaml",
      "heddle plan --schema > declaration.schema.json",
    ),
  )
    .argument("[file]", file)
    .option("--adopt", adopt)
    .option("--replace", replace)
    .addOption(
      new Option(
        "--import",
        "write the fabric's current state as a declaration to the new [file], or print it",
      ).conflicts(["adopt", "replace", "schema", "types"]),
    )
    .option("--set <name>", "with --import: name of the set that the declaration creates (default: fabric)")
    .option(
      "--prefix <prefix>",
      "with --import: include only those keys of the key/value store that have this prefix",
    )
    .addOption(
      new Option("--schema", "print the JSON Schema of a declaration, for editors").conflicts("types"),
    )
    .option("--types", "print the TypeScript types of a declaration")
    .action(async (path, options) => (await commands()).plan(path, options));
  waitOptions(
    asksFirst(
      remote(
        define(
          program,
          "apply",
          "make the fabric match a declaration file; the servers then undo manual changes to its objects",
          "heddle apply fabric.yaml",
          "heddle apply fabric.yaml --plan 3f9a1c07be52",
          "heddle apply fabric.yaml --yes --wait",
        ),
      ),
    ),
  )
    .argument("<file>", file)
    .option("--adopt", adopt)
    .option("--replace", replace)
    .option(
      "--plan <id>",
      "ID that `heddle plan` printed; stop if anything has changed since, and do not ask",
    )
    .action((path, options) => thenWait(options, async () => (await commands()).apply(path, options)));
  const set = define(
    program,
    "set",
    "list and remove sets; a set holds the objects that `heddle apply` created from one file",
    "heddle set ls",
  );
  remote(define(set, "ls", "list sets", "heddle set ls")).action(async (options) =>
    (await commands()).list(options),
  );
  asksFirst(
    remote(
      define(
        set,
        "rm",
        "delete a set and all objects in it, such as networks, policies and keys",
        "heddle set rm shop --dry-run",
        "heddle set rm shop",
      ),
    ),
  )
    .argument("<name>", "name of the set")
    .option(
      "--keep",
      "delete only the set; its objects stay, and manual changes to them are no longer undone",
    )
    .action(async (name, options) => (await commands()).remove(name, options));
}
