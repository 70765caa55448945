/**
 * The part that keeps the services of containers as the previous release has registered them, until the upgrade is finished.
 * The node reports the containers that will change then. The state is kept on disk, because registrars start without a server.
 */
import { detach } from "../../../base/defects/index.ts";
import {
  agentPart,
  connectionPart,
  journalPart,
  readJson,
  registrationsPart,
  writeJson,
} from "../../../daemon/agent/index.ts";
import { readReport } from "../../../daemon/process/index.ts";
import { isOwned, type Registrar } from "../../../plugins/index.ts";
import { closedShape, openServicesShare } from "../shares.ts";

const journalKey = "open-services";
/** Maximum number of names per cause in the node's report. */
const namesMax = 20;

type Follower = Pick<Registrar, "replan" | "ignoredRequests">;

export interface OpenServices {
  isOpen(): boolean;
  add(registrar: Follower): void;
}

export const openServicesPart = agentPart({
  name: "services of images",
  needs: { journal: journalPart, connection: connectionPart, registrations: registrationsPart },
  async open({ log }, { journal, connection: { client }, registrations }) {
    const registrars: Follower[] = [];
    let stored = await readJson<boolean>(journal, journalKey);
    // Only the previous release leaves registrations without that record.
    let isOpen = stored ?? registrations.backend.services().some(isOwned);
    const follow = () => {
      const report = readReport(closedShape, client.state.serverReport);
      if (report && isOpen === report.isClosed) {
        isOpen = !report.isClosed;
        for (const registrar of registrars) registrar.replan();
      }
      if (stored === isOpen) return;
      stored = isOpen;
      const action = "store whether the upgrade is finished";
      detach(
        action,
        writeJson(journal, journalKey, isOpen).catch((error: unknown) => log.warn({ error }, action)),
      );
    };
    follow();
    const value: OpenServices = { isOpen: () => isOpen, add: (registrar) => registrars.push(registrar) };
    return {
      value,
      // No event announces a server's report, and this hook runs every 2 s.
      report() {
        follow();
        const all = isOpen ? registrars.map((registrar) => registrar.ignoredRequests()) : [];
        const variables = all.flatMap((each) => each.variables).slice(0, namesMax);
        const images = all.flatMap((each) => each.images).slice(0, namesMax);
        return variables.length + images.length > 0 ? { [openServicesShare]: { variables, images } } : {};
      },
    };
  },
});
