/** The client of BIRD's control socket, with a server that answers as BIRD 2.0.12 does. */
import { createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { testDirectory } from "../test/fixtures/directory.ts";
import { ControlSocket } from "./control-socket.ts";
import { bgpLimits } from "./limits.ts";

const answers: Readonly<Record<string, readonly string[]>> = {
  "show status": [
    "1000-BIRD 2.0.12\n1011-Router ID is 10.1.0.2\n Hos",
    "tname is a\n0013 Daemon is up and running\n",
  ],
  configure: ["0002-Reading configuration from bird.conf\n8002 bird.conf:7:1 syntax error\n"],
};

let directory: string;
let server: Server;
let connections: Socket[];
const clock = new ManualClock();

beforeEach(async () => {
  directory = testDirectory();
  connections = [];
  server = createServer((socket) => {
    connections.push(socket);
    socket.write("0001 BIRD 2.0.12 ready.\n");
    socket.on("data", (text) => {
      for (const command of text.toString().trim().split("\n"))
        for (const part of answers[command] ?? []) socket.write(part);
    });
  });
  await new Promise<void>((resolve) => server.listen(join(directory, "ctl"), resolve));
});
afterEach(() => {
  for (const connection of connections) connection.destroy();
  server.close();
});

const open = () => ControlSocket.open(join(directory, "ctl"), clock);

test("returns the lines of an answer, also when they arrive in parts", async () => {
  const control = await open();
  expect(await control.ask("show status")).toEqual([
    "BIRD 2.0.12",
    "Router ID is 10.1.0.2",
    "Hostname is a",
    "Daemon is up and running",
  ]);
  control.close();
});

test("fails with BIRD's words for a refused command, and goes on", async () => {
  const control = await open();
  const [refused, status] = await Promise.allSettled([control.ask("configure"), control.ask("show status")]);
  expect(refused).toMatchObject({
    reason: { code: "BGP_BIRD_REFUSED", message: expect.stringContaining("7:1 syntax error") },
  });
  expect(status.status).toBe("fulfilled");
  control.close();
});

test("fails when BIRD ends or does not answer in time", async () => {
  const control = await open();
  const pending = control.ask("show protocols all");
  connections[0]?.destroy();
  await expect(pending).rejects.toMatchObject({ code: "BGP_BIRD_UNREACHABLE" });
  await control.ended;
  await expect(control.ask("show status")).rejects.toMatchObject({ code: "BGP_BIRD_UNREACHABLE" });

  const silent = (await open()).ask("show protocols all");
  await Promise.all([
    expect(silent).rejects.toMatchObject({
      code: "BGP_BIRD_UNREACHABLE",
      message: expect.stringContaining("no answer within 5 s"),
    }),
    clock.advance(bgpLimits.birdAnswerMs),
  ]);
});
