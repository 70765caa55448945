/** `/v1/heddle/consul/…`: the commands of a move from Consul, and the order that agents follow. */
import * as z from "zod";
import { json, models, type Operation, operation } from "../../../api/index.ts";
import { type Outcome, orderPath, orderShape, outcomeShape } from "../messages.ts";
import type { MoveCommand } from "./move-command.ts";
import type { SiteMove } from "./site-move.ts";

const outcome = outcomeShape.clone().register(models, { id: "ConsulMoveOutcome" });
const answers = {
  200: { description: "The result. The request lasts until the command has ended.", schema: outcome },
};
const flag = (description: string) => z.boolean().default(false).describe(description);
const choices = {
  dryRun: flag("Only report."),
  accept: z.array(z.string()).default([]).describe("The names of the losses to accept."),
};

export function consulMoveOperations(
  load: () => Promise<Pick<SiteMove, "order" | "run">>,
): readonly Operation[] {
  const command = <Body extends z.ZodType>(
    name: string,
    summary: string,
    body: Body,
    work: (command: MoveCommand, body: z.output<Body>) => Promise<Outcome>,
  ) =>
    operation({
      id: `${name}Consul`,
      needs: "operator:write",
      method: "POST",
      path: `/v1/heddle/consul/${name}`,
      summary: `${summary} The token also needs \`acl = "write"\`.`,
      body,
      answers,
      async handle(call, input) {
        // A command replaces tokens, and names keys.
        call.rights().assert("acl", "", "write");
        const move = await load();
        const run = (each: MoveCommand) => work(each, input.body as z.output<Body>);
        return json(call, await move.run(run, name !== "finish"));
      },
    });
  return [
    operation({
      id: "consulOrder",
      needs: "open",
      method: "GET",
      path: orderPath,
      summary: "Shows the stage of the move from Consul, which agents follow.",
      query: z.strictObject({ node: z.string().default("") }),
      answers: { 200: { description: "The order for that node.", schema: orderShape } },
      async handle(call, { query }) {
        // Agents ask without a token, because theirs may not be imported yet.
        if (call.rights().tenant !== undefined) call.rights().assert("operator", "", "read");
        return json(call, await (await load()).order(query.node));
      },
    }),
    command("import", "Copies Consul's data to Heddle.", z.strictObject(choices), (move, body) =>
      move.import(body),
    ),
    command(
      "switch",
      "Makes Heddle the authority on all hosts together.",
      z.strictObject({ ...choices, back: flag("Make Consul the authority again.") }),
      (move, body) => move[body.back ? "switchBack" : "switchToHeddle"](body),
    ),
    command(
      "finish",
      "Ends the move: Heddle takes Consul's place on every host.",
      z.strictObject(choices),
      (move, body) => move.finish(body),
    ),
  ];
}
