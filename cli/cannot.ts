/**
 * Words an error for a person: `cannot <operation>: <cause>; <fix>`.
 *
 * A message begins with its bare operation, because logs, the status and other messages embed it, and scripts read it in JSON.
 * Some messages are sentences instead, such as those of Consul's API, which clients match. Their operation is the command.
 */

/** test/rules/errors.test.ts compares these with the messages in the source. */
const verbs = `
  accept acknowledge acquire act add admit advertise agree allocate allow answer append apply ask attach
  balance bind build cancel change check claim clean close collect compare configure confirm connect continue
  copy count create declare define delete deregister detach disable divert duplicate elect enable end enter exchange
  expect expire explain export fence find finish fire follow forget forward found get give grant hand hold
  import inspect install invite join keep leave list listen load lock log look maintain make manage mark
  migrate modify mount move name notify open parse pass plan prepare print probe publish purge put query
  quote reach read readmit receive record recover redirect register release relinquish reload remove rename
  render renew repair replace report request reserve reset resolve restart restore restrict revoke rotate
  route run save seal send serve set settle show sign skip split start stop store subscribe suggest switch
  sync take talk tell trace trim turn undo unlink unmount update use verify void wait watch write
`;

/** Many verbs are nouns too, as in `check "web" is taken: …`. */
const subjectAndVerb =
  /^\S+(?: (?!that |which )\S+){0,2} (?:is|are|was|were|has|have|does|did|must|would|cannot|failed)(?: |$)/;

/** `command` is the command that has failed, such as `heddle kv get`. */
export function cannot(message: string, command: string): string {
  if (message.startsWith("cannot ")) return message;
  return beginsWithOperation(message) ? `cannot ${message}` : `cannot run \`${command}\`: ${message}`;
}

export function beginsWithOperation(message: string): boolean {
  const [, operation = "", verb = ""] = /^(([a-z]+)(?: .*?)??): /s.exec(message) ?? [];
  return verbs.trim().split(/\s+/).includes(verb) && !subjectAndVerb.test(operation);
}
