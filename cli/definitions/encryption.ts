/** `heddle encryption`. */
import { Argument, type Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

export function defineEncryption(program: Command): void {
  asksFirst(
    remote(
      define(
        program,
        "encryption",
        "show or set whether nodes must use WireGuard between public addresses, and while a tenant has a machine",
        "heddle encryption",
        "heddle encryption on",
      ),
    ),
  )
    .addArgument(
      new Argument("[setting]", "new setting for the whole fabric; connections survive the change").choices([
        "on",
        "off",
      ]),
    )
    .action(async (setting, options) =>
      (await import("../commands/encryption.ts")).encryption(setting, options),
    );
}
