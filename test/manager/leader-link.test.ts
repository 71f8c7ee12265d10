import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import { credentials, Server, ServerCredentials } from "@grpc/grpc-js";
import { LeaderLink, type LeaderLinkModules } from "../../manager/leader-link.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import { LogBrokerService, type LogBrokerApi } from "../../proto/generated.ts";
import { serve } from "../../proto/rpc-server.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { errorWith } from "../assert-error.ts";

describe("a call that a manager has passed on to the leader", () => {
  const caller = { nodeId: "n1", role: "manager", clusterId: "c1", addr: "" } as const;
  const events = new EventEmitter();
  let server: Server;
  let clock: SimClock;
  let link: LeaderLink;
  let life: AbortController;
  let call: Call;
  let leaderId: number;

  const broker: LogBrokerApi = {
    async *listenSubscriptions() {
      events.emit("called");
      await once(events, "answer");
      yield make("SubscriptionMessage", { id: "late" });
    },
    async publishLogs() {
      events.emit("called");
      await once(events, "answer");
      return make("PublishLogsResponse");
    },
  };

  beforeEach(async () => {
    server = new Server();
    serve(server, LogBrokerService, broker, { authorize: () => caller, onError: () => {} });
    const port = await new Promise<number>((resolve) =>
      server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, at) => resolve(at)),
    );
    const members = [
      { id: 2, controlAddr: `127.0.0.1:${port}` },
      { id: 3, controlAddr: "127.0.0.1:1" },
    ];
    [leaderId, clock, life] = [2, new SimClock(), new AbortController()];
    call = { caller, signal: life.signal };
    const raft = {
      status: () => ({ id: 1, leaderId, members }),
      watchStatus: (signal: AbortSignal) => on(events, "status", { signal }),
    };
    const tls = { client: credentials.createInsecure(), onUpdate: () => () => {} };
    const modules = { raft, tls, clock } as unknown as LeaderLinkModules;
    link = new LeaderLink({ timeoutFactor: 1 }, modules);
    link.run(life.signal).catch(() => {});
  });

  afterEach(() => {
    life.abort();
    link.close();
    events.emit("answer");
    server.forceShutdown();
  });

  async function elect(id: number, waitMs: number): Promise<void> {
    leaderId = id;
    events.emit("status");
    await clock.advance(0);
    await clock.advance(waitMs);
  }

  const KINDS: Record<string, (api: LogBrokerApi) => Promise<unknown>> = {
    "with one answer": (api) => api.publishLogs((async function* () {})(), call),
    "with a stream of answers": (api) => {
      const answers = api.listenSubscriptions(make("ListenSubscriptionsRequest"), call);
      return answers[Symbol.asyncIterator]().next();
    },
  };

  for (const [kind, start] of Object.entries(KINDS)) {
    for (const [outcome, id] of Object.entries({ "another leads": 3, "nobody leads": 0 }))
      it(`fails, ${kind}, if the leader stays silent and ${outcome}`, async () => {
        const failed = assert.rejects(
          start(link.api(LogBrokerService)),
          errorWith({
            code: "unavailable",
            reason: "outcome-unknown",
            mentions: ["no longer leads"],
          }),
        );
        await once(events, "called");
        await elect(id, 3_000);
        await failed;
      });

    it(`goes on, ${kind}, if the same leader is soon known again`, async () => {
      const answer = start(link.api(LogBrokerService));
      await once(events, "called");
      await elect(0, 2_000);
      await elect(2, 60_000);
      events.emit("answer");
      assert.ok(await answer);
    });
  }
});
