/** The steps that make the registrations of one agent equal to those of the other. A subject is `service ID` or `check ID`. */
import { messageOf } from "../../../base/errors/index.ts";
import { addingTo, type Findings, type Loss, noDifference } from "../messages.ts";

export class RegistrationsPlan implements Findings {
  readonly services = noDifference("service");
  readonly checks = noDifference("check");
  readonly obstacles: string[] = [];
  readonly losses: Loss[] = [];
  readonly lose = addingTo(this.losses);
  /** The subjects that are on both sides after the steps. */
  readonly copied: string[] = [];
  readonly #steps: { readonly subject: string; readonly run: () => Promise<unknown> }[] = [];

  step(subject: string, run: () => Promise<unknown>): void {
    this.#steps.push({ subject, run });
  }

  /** Goes on after a failed step, and returns the failures. */
  async carryOut(): Promise<string[]> {
    const failures: string[] = [];
    for (const { subject, run } of this.#steps)
      await run().catch((error) => failures.push(`${subject}: ${messageOf(error)}`));
    return failures;
  }
}

export function splitSubject(subject: string): readonly [kind: "service" | "check", id: string] {
  return [subject.startsWith("check ") ? "check" : "service", subject.slice(subject.indexOf(" ") + 1)];
}
