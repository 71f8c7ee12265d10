import assert from "node:assert/strict";
import type { Swarm } from "../../../contract/views/swarm.ts";
import { SLOTS_SHOWN_MAX } from "../../../contract/api/extensions.ts";
import type { ReleaseStatus, Service } from "../../../contract/api/service-types.ts";
import type { Task } from "../../../contract/api/types.ts";
import {
  at,
  findingsIn,
  MINUTE,
  node,
  SECOND,
  service,
  swarm,
  task,
  waitOf,
} from "../../fakes/lists.ts";
import { assertMentions } from "../../assert-error.ts";

const told = (given: Partial<Swarm>): readonly (readonly string[])[] =>
  findingsIn(swarm(given)).map(({ Cause, Evidence, Next }) => [Cause, Evidence, Next]);

describe("the checks of services", () => {
  it("report a service whose tasks keep failing, until one has run for a minute", () => {
    const deaths = [30, 20, 10].map((s) => task("failed", s * SECOND, {}, "exit (1)"));
    assert.deepEqual(told({ tasks: [...deaths, task("running", 5 * SECOND)] }), [
      [
        "service web keeps failing",
        "exit (1) (3 times, last 10 seconds ago)",
        "swarm logs --tail 20 web",
      ],
    ]);
    const past = [4, 3].map((minutes) => task("failed", minutes * MINUTE));
    assert.deepEqual(told({ tasks: [...past, task("running", 2 * MINUTE)] }), []);
    assert.equal(told({ tasks: [...past, task("running", SECOND)] }).length, 1);
    const fixed = task("running", SECOND, { Spec: { ContainerSpec: { Image: "fixed" } } });
    assert.deepEqual(told({ tasks: [...past, fixed] }), []);
  });

  describe("after a crash loop", () => {
    const release = (Image: string): Partial<Task> => ({ Spec: { ContainerSpec: { Image } } });
    const crashes = (): Task[] => [4, 3].map((n) => task("failed", n * MINUTE, release("bad")));
    const stopped = (image: string): Task =>
      task("shutdown", SECOND, { ...release(image), DesiredState: "shutdown" });

    it("do not blame a later update, rollback or move for it", () => {
      for (const later of [
        [task("ready", SECOND, release("good"))],
        [stopped("good"), task("starting", SECOND, release("better"))],
        [stopped("bad"), task("starting", SECOND, release("bad"))],
      ])
        assert.deepEqual(told({ tasks: [...crashes(), ...later] }), []);
    });

    it("do not add one failure of another release, or of another day, to it", () => {
      const once = (image: string): Task[] => [
        task("failed", 2 * SECOND, release(image)),
        task("running", SECOND, { ...release(image), Labels: { "skep.restarts": "3" } }),
      ];
      const yesterday = task("failed", 24 * 60 * MINUTE, release("bad"));
      assert.deepEqual(told({ tasks: [...crashes(), ...once("good")] }), []);
      assert.deepEqual(told({ tasks: [yesterday, ...once("bad")] }), []);
      assert.match(told({ tasks: once("bad") })[0]?.[1] ?? "", /3 times/, "a short history");
    });
  });

  it("only note the replica that an update is replacing, while others serve and none has failed", () => {
    const levels = (RunningTasks: number, DesiredTasks: number, next: Task): string => {
      const ServiceStatus = { RunningTasks, DesiredTasks };
      const services = [service("web", { ServiceStatus, UpdateStatus: { State: "updating" } })];
      const tasks = [task("shutdown", 9 * MINUTE, { DesiredState: "shutdown" }), next];
      return findingsIn(swarm({ services, tasks }))
        .map(({ Level }) => Level)
        .join();
    };
    const starting = task("starting", SECOND);
    assert.equal(levels(2, 3, starting), "note");
    assert.equal(levels(1, 3, starting), "warning");
    assert.equal(levels(0, 1, starting), "broken");
    assert.equal(levels(2, 3, task("starting", 4 * MINUTE)), "warning");
    assert.equal(levels(2, 3, { ...starting, Labels: { "skep.restarts": "1" } }), "warning");
  });

  it("do not miss the task of a global service on a node that is still joining", () => {
    const ServiceStatus = { RunningTasks: 1, DesiredTasks: 2 };
    const joining = { ...node("n2", "unknown"), Description: {} };
    const tasks = [task("pending", MINUTE, { NodeID: "n2" }, "no suitable node")];
    const lists = { nodes: [node("n1"), joining], services: [service("web", { ServiceStatus })] };
    assert.deepEqual(
      findingsIn(swarm({ ...lists, tasks })).map(({ Code }) => Code),
      ["node-joining"],
    );
  });

  it("name the latest crash, whichever slot has had more", () => {
    const early = [50, 40, 30].map((s) => task("failed", s * SECOND, {}, "exit (1)"));
    const late = [20, 10].map((s) => task("failed", s * SECOND, { Slot: 2 }, "exit (2)"));
    const [found] = findingsIn(swarm({ tasks: [...early, ...late] }));
    assert.equal(found?.TaskID, late[1]!.ID);
    assert.match(found.Evidence, /^exit \(2\)/);
  });

  it("keep the level of a crash loop while a restarted task runs", () => {
    const level = (State: string, RunningTasks: number, DesiredTasks: number): string => {
      const deaths = [20, 10].map((s) => task("failed", s * SECOND));
      const services = [service("web", { ServiceStatus: { RunningTasks, DesiredTasks } })];
      const tasks = [...deaths, task(State, SECOND)];
      return findingsIn(swarm({ services, tasks }))
        .map(({ Level }) => Level)
        .join();
    };
    assert.deepEqual([level("ready", 0, 1), level("running", 1, 1)], ["broken", "broken"]);
    assert.deepEqual([level("ready", 1, 2), level("running", 2, 2)], ["warning", "warning"]);
  });

  it("do not depend on the clock of a task's node, or on a clock that was set back", () => {
    const stamped = (State: string, agoMs: number, nodeAheadMs: number) =>
      task(State, agoMs, { Status: { State, Timestamp: at(agoMs - nodeAheadMs) } });
    const count = (agoMs: number, nodeAheadMs: number): number => {
      const deaths = [20, 10].map((s) => stamped("failed", agoMs + s * SECOND, nodeAheadMs));
      return told({ tasks: [...deaths, stamped("running", agoMs, nodeAheadMs)] }).length;
    };
    const hours = 180 * MINUTE;
    assert.deepEqual(
      [count(SECOND, -hours), count(2 * MINUTE, hours), count(-hours, 0)],
      [1, 0, 0],
    );
    const UpdateStatus = { State: "rollback_completed", CompletedAt: at(-hours) };
    assert.deepEqual(told({ services: [service("web", { UpdateStatus })] }), []);
  });

  it("report a failed task without a replacement, unless its slot was scaled down", () => {
    const tasks = [task("failed", MINUTE, {}, "gone")];
    assert.match(told({ tasks })[0]?.[1] ?? "", /^gone \(once/);
    assert.deepEqual(told({ tasks: [task("failed", MINUTE, { Slot: 4 })] }), []);
  });

  it("report a failure beside an older task that runs only until it is rolled back", () => {
    const tasks = [task("running", 9 * MINUTE), task("failed", MINUTE, {}, "exit (3)")];
    const codes = (State: string): readonly string[] => {
      const UpdateStatus = { State, CompletedAt: at(MINUTE) };
      const services = [service("web", { UpdateStatus })];
      return findingsIn(swarm({ services, tasks })).map(({ Code }) => Code);
    };
    assert.deepEqual(codes("completed"), ["tasks-failing"]);
    assert.deepEqual(codes("rollback_completed"), ["update-rolled-back"]);
    assert.deepEqual(told({ tasks }), [], "after a change that has cleared the status");
  });

  it("report a pending task with the scheduler's reason and a shell-quoted command", () => {
    const name = "it's";
    const tasks = [1, 2].map((Slot) =>
      task("pending", MINUTE, { Slot, ServiceID: name }, "no suitable node"),
    );
    assert.deepEqual(told({ services: [service(name)], tasks }), [
      [
        `2 tasks of service ${name} cannot be scheduled`,
        "no suitable node",
        `swarm task why 'it'\\''s'`,
      ],
    ]);
  });

  it("report a complete service only if it was meant to keep running", () => {
    const ServiceStatus = { RunningTasks: 0, DesiredTasks: 1, CompletedTasks: 1 };
    const web = service("web", { ServiceStatus });
    const levels = (ranMs: number, services: readonly Service[]): readonly string[] => {
      const ended = { DesiredState: "shutdown", CreatedAt: at(MINUTE + ranMs) };
      const tasks = [task("complete", MINUTE, ended)];
      return findingsIn(swarm({ services, tasks })).map(({ Code, Level }) => `${Code} ${Level}`);
    };
    const app = service("app");
    const needing = { ...app, Spec: { ...app.Spec, Labels: { "skep.depends-on": "web" } } };
    const Spec = { ...web.Spec, EndpointSpec: { Ports: [{ TargetPort: 80 }] } };
    assert.deepEqual(levels(MINUTE, [web, needing]), []);
    assert.deepEqual(levels(MINUTE, [{ ...web, Spec }]), ["service-exited broken"]);
    assert.deepEqual(levels(90 * MINUTE, [web]), ["service-exited note"]);
    assert.deepEqual(levels(90 * MINUTE, [web, needing]), ["service-exited warning"]);
  });

  it("report a service without a ready task, even if no task shows why", () => {
    const found = (
      ServiceStatus: NonNullable<Service["ServiceStatus"]>,
      tasks: Swarm["tasks"] = [],
    ) =>
      findingsIn(swarm({ services: [service("web", { ServiceStatus })], tasks })).map(
        ({ Level, Cause }) => `${Level}: ${Cause}`,
      );
    assert.deepEqual(found({ RunningTasks: 1, NotReadyTasks: 1, DesiredTasks: 1 }), [
      "broken: service web has no ready task",
    ]);
    assert.deepEqual(found({ RunningTasks: 0, DesiredTasks: 1 }, [task("starting", SECOND)]), [
      "note: service web is starting",
    ]);
  });

  it("say how many tasks are not ready", () => {
    const tasks = [1, 2].map((Slot) => task("running", 9 * MINUTE, { Slot, NotReady: "503" }));
    assert.deepEqual(
      [tasks.slice(0, 1), tasks].map((some) => told({ tasks: some })[0]?.[0]),
      [
        "web.1 is not ready, and gets no new connections",
        "2 tasks of service web are not ready, and get no new connections",
      ],
    );
  });

  describe("while a new service starts", () => {
    const levels = (
      tasks: Swarm["tasks"],
      status: Service["ServiceStatus"] = { RunningTasks: 0, DesiredTasks: 1 },
    ) =>
      findingsIn(swarm({ services: [service("web", { ServiceStatus: status })], tasks })).map(
        ({ Code, Level }) => `${Code} ${Level}`,
      );

    it("only note that, until it has taken three minutes", () => {
      for (const state of ["pending", "assigned", "preparing", "starting"]) {
        assert.deepEqual(levels([task(state, 2 * MINUTE)]), ["tasks-missing note"]);
        assert.deepEqual(levels([task(state, 4 * MINUTE)]), ["tasks-missing broken"]);
      }
      const many = Array.from({ length: SLOTS_SHOWN_MAX }, (_, n) =>
        task("starting", SECOND, { Slot: n + 1 }),
      );
      assert.deepEqual(levels(many, { RunningTasks: 0, DesiredTasks: 5_000 }), [
        "tasks-missing note",
      ]);
    });

    it("only note a wait for readiness or for a dependency", () => {
      assert.deepEqual(levels([task("starting", SECOND, { NotReady: "503" })]), [
        "tasks-missing note",
        "task-not-ready note",
      ]);
      const Dependencies = [{ Service: "db", Condition: "healthy" as const, Met: false }];
      const waiting = task("ready", SECOND, { DesiredState: "ready", Waiting: "dependency" });
      const ServiceStatus = { RunningTasks: 0, DesiredTasks: 1, Dependencies };
      const services = [service("web", { ServiceStatus }), service("db")];
      assert.equal(findingsIn(swarm({ services, tasks: [waiting] }))[0]?.Level, "note");
      // A service that does not exist is not starting.
      assert.deepEqual(levels([waiting], ServiceStatus), ["dependency-unmet broken"]);
    });

    it("report a failure, a lack of nodes, and replicas that are missing for another reason", () => {
      const broken = ["tasks-missing broken"];
      assert.deepEqual(levels([task("failed", 2 * SECOND), task("starting", SECOND)]), broken);
      assert.deepEqual(
        levels([task("starting", SECOND, { Labels: { "skep.restarts": "1" } })]),
        broken,
      );
      assert.deepEqual(
        levels([task("starting", SECOND)], { RunningTasks: 0, DesiredTasks: 2 }),
        broken,
      );
      assert.deepEqual(levels([task("pending", SECOND, {}, "no suitable node")]), [
        "tasks-unscheduled broken",
      ]);
    });
  });

  it("report a replacement that the stop rule holds, with its reason", () => {
    const Labels = { "skep.waits-for": "node n1 is silent" };
    const tasks = [task("ready", MINUTE, { DesiredState: "ready", Labels })];
    assert.deepEqual(told({ tasks }), [
      ["the replacement of web.1 waits", "node n1 is silent", "swarm service ps web"],
    ]);
  });

  it("report a task that has left its directory, with the command that goes back", () => {
    const Labels = { "skep.directories-left-on": "old" };
    const Mounts = [{ Type: "bind" as const, Source: "/srv/my data", Target: "/data" }];
    const tasks = [task("running", MINUTE, { Labels, Spec: { ContainerSpec: { Mounts } } })];
    const [[, evidence = "", next] = []] = told({ tasks });
    assertMentions(evidence, "/srv/my data", "node old");
    assertMentions(evidence, "swarm volume choose '/srv/my data' --replica web.1 --node old");
    assert.equal(next, "swarm service ps web");
  });

  it("report a task whose volume has other options than its service specifies", () => {
    const Labels = { "skep.outdated-volumes": "share" };
    const [[cause = "", , next = ""] = []] = told({ tasks: [task("running", MINUTE, { Labels })] });
    assert.match(cause, /^volume share on node \S+ keeps its earlier driver options/);
    assert.match(next, /^swarm volume rm --node \S+ share$/);
  });

  it("report a rollout that is paused, waits for its user, or was rolled back", () => {
    const update = (
      State: string,
      Message = "",
      Release?: ReleaseStatus,
    ): readonly (readonly string[])[] => {
      const UpdateStatus = { State, Message, CompletedAt: at(MINUTE), Release };
      return told({ services: [service("web", { UpdateStatus })] });
    };
    assert.deepEqual(update("paused", "task x failed"), [
      ["the update of service web is paused", "task x failed", "swarm service update --abort web"],
    ]);
    const UpdateStatus = { State: "paused", Message: "task x failed" };
    const tasks = [20, 10].map((s) => task("failed", s * SECOND, {}, "exit (1)"));
    assert.deepEqual(told({ services: [service("web", { UpdateStatus })], tasks }), [
      [
        "the update of service web is paused",
        "its tasks keep failing: exit (1) (2 times, last 10 seconds ago)",
        "swarm service update --abort web",
      ],
    ]);
    assert.deepEqual(
      update("paused", "any words", { Step: 2, Steps: 3, Phase: "wait" })[0]?.slice(0, 2),
      ["the update of service web waits for you", "any words"],
    );
    assert.match(update("rollback_completed")[0]?.[0] ?? "", /rolled back/);
    assert.deepEqual(update("updating", "update in progress"), []);
    assert.deepEqual(update("completed"), []);
  });

  it("tell an update that failed, with its cause and output, from a rollback that a user asked for", () => {
    const found = (more: Service["UpdateStatus"]) => {
      const done = { State: "rollback_completed", Message: "rollback completed" };
      const UpdateStatus = { ...done, CompletedAt: at(MINUTE), ...more };
      return findingsIn(swarm({ services: [service("web", { UpdateStatus })] })).map(
        ({ Cause, Evidence, Next, TaskID }) => [Cause, Evidence, Next, TaskID],
      );
    };
    const failed = "the update of service web failed, and was rolled back";
    const history = "swarm service history web";
    assert.deepEqual(found({ Failure: "task x failed: exit (4)", FailedTaskID: "x" }), [
      [failed, "task x failed: exit (4)", "swarm task logs x", "x"],
    ]);
    assert.deepEqual(found({ Failure: "service migrate has failed" }), [
      [failed, "service migrate has failed", history, undefined],
    ]);
    assert.deepEqual(found({}), [
      ["the update of service web was rolled back", "rollback completed", history, undefined],
    ]);
  });

  it("report a node that only the managers can reach", () => {
    const Status = {
      State: "ready",
      Message: "no packets pass between it and n2",
      UnreachableFrom: ["n2"],
    };
    assert.deepEqual(
      told({
        nodes: [
          { ...node("n1"), Status },
          { ...node("n2"), Status: { State: "ready", Message: "any" } },
        ],
      }),
      [
        [
          "other nodes cannot reach node n1",
          "no packets pass between it and n2; firewalls must allow 4789/udp",
          "swarm network doctor n1",
        ],
      ],
    );
  });

  it("report a service whose tasks are rejected, and so have no log", () => {
    const tasks = [30, 20, 10].map((s) => task("rejected", s * SECOND, {}, "No such image"));
    assert.match(told({ tasks })[0]?.[2] ?? "", /^swarm task why \S+$/);
  });

  it("report a job's failed last run until the next run", () => {
    const job = (Index: number): Service => {
      const one = service("nightly", { JobStatus: { JobIteration: { Index } } });
      return { ...one, Spec: { ...one.Spec, Mode: { ReplicatedJob: {} } } };
    };
    const tasks = [
      task("failed", SECOND, { ServiceID: "nightly", JobIteration: { Index: 4 } }, "exit (1)"),
    ];
    assert.deepEqual(told({ services: [job(4)], tasks }), [
      [
        "the last run of job nightly failed",
        "exit (1) (1 second ago)",
        "swarm logs --tail 20 nightly",
      ],
    ]);
    assert.deepEqual(told({ services: [job(5)], tasks }), []);
  });

  it("do not report a job's earlier run after a rollback, which leaves no newer task", () => {
    const one = service("migrate", { JobStatus: { JobIteration: { Index: 5 }, Completions: 1 } });
    const job = { ...one, Spec: { ...one.Spec, Mode: { ReplicatedJob: {} } } };
    const ofRun = { ServiceID: "migrate", JobIteration: { Index: 4 } };
    const tasks = [task("rejected", 25 * MINUTE, ofRun, "No such image")];
    assert.deepEqual(told({ services: [job], tasks }), []);
  });

  it("report a task that waits on a down node", () => {
    const nodes = [node("n1", "down")];
    assert.deepEqual(told({ nodes, tasks: [task("running", MINUTE)] })[1], [
      "web.1 is on node n1, which is down",
      "it is replaced when its grace period is over",
      "if that machine is off, replace it now: swarm node evict n1",
    ]);
  });

  it("pass on what the managers advise for a replica that waits for its data", () => {
    const stranded = task("running", MINUTE);
    const wait = waitOf(stranded, "n1");
    const ServiceStatus = { RunningTasks: 0, DesiredTasks: 1, Waits: [wait] };
    const services = [service("web", { ServiceStatus })];
    const found = told({ services, nodes: [node("n1", "down")], tasks: [stranded] });
    const [, , next] = found.find(([cause]) => cause?.endsWith(wait.Reason)) ?? [];
    assert.equal(next, wait.Next);
  });

  it("report a sidecar that fails beside a ready task", () => {
    const Err = "sidecar log failed: exit code 3";
    const log = { Name: "log", Kind: "sidecar", Image: "log", State: "failed", Err } as const;
    const running = task("running", MINUTE, { Containers: [log] });
    assert.deepEqual(told({ tasks: [running] }), [
      ["web.1 runs without its sidecar log", Err, `swarm task logs --container log ${running.ID}`],
    ]);
    const well = { ...log, State: "running", Err: undefined };
    assert.deepEqual(told({ tasks: [{ ...running, Containers: [well] }] }), []);
  });
});
