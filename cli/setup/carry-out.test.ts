import { expect, test } from "vitest";
import { causeIn } from "./carry-out.ts";

test("causeIn() finds the cause between the other lines of systemctl", () => {
  const cause = "Job for heddle.service failed because a fatal signal was delivered to the control process";
  const stderr = `Created symlink /etc/systemd/system/multi-user.target.wants/heddle.service.
${cause}.
See "systemctl status heddle.service" and "journalctl -xeu heddle.service" for details.
`;
  expect(causeIn(stderr)).toBe(cause);
  expect(causeIn("")).toBe("systemctl has failed");
});
