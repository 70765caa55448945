/** Layout of `--help`: a command's own options come first, and those of the connection have a heading at the end. */
import { Help, type HelpConfiguration, type Option } from "commander";

export const connectionHeading = "Connection options:";

export const helpLayout: HelpConfiguration = {
  visibleOptions(this: Help, command) {
    return Help.prototype.visibleOptions.call(this, command).toSorted((a, b) => rank(a) - rank(b));
  },
  // The arguments would leave little room for the descriptions.
  subcommandTerm: (command) =>
    command.parent?.parent ? Help.prototype.subcommandTerm(command) : command.name(),
  // Commander would order the groups as they were defined.
  groupItems: (_defined, visible, headingOf) => Map.groupBy(visible, headingOf),
};

function rank({ helpGroupHeading, long }: Option): number {
  if (helpGroupHeading === connectionHeading) return 2;
  return long === "--json" || long === "--help" ? 1 : 0;
}
