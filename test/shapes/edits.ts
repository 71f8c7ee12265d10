/** What the user of the project in project.ts does to it. To add an edit, add an entry to {@link EDITS}. */
import { dirname } from "node:path/posix";
import { ifFound, send, type Api, type Call } from "../../client/api.ts";
import { removeInOrder } from "../../client/stack/intents.ts";
import { hasReason } from "../../lib/errors.ts";
import { askRollback } from "../api/roll-back.ts";
import { cancelled } from "../../lib/abort.ts";
import { demand } from "../sim/violation.ts";
import { serves } from "./machines.ts";
import type { Choices } from "./operations.ts";
import type { Manner, ProjectHistory } from "./project-history.ts";
import { rolesIn, type Content, type Place, type RoleName } from "./project.ts";
import { STACK } from "./shapes.ts";

/** By then, the leader knows that a node without power is down. */
const DOWN_MS = 15_000;

/** There are few names, so that one is soon used again for something else. */
const NAMES = ["db", "web", "worker", "pg", "front"];
const DIRECTORIES = ["data", "pgdata", "var/db"];
const VOLUMES = ["uploads", "media", "files"];
const SERVICES = ["db", "web", "worker"] as const;

type Edit = (history: ProjectHistory, choices: Choices) => Promise<boolean>;
type Change = (content: Content, pick: number) => Partial<Content>;

const oneOf = <T>(items: readonly T[], pick: number): T => items[pick % items.length]!;

const another = (items: readonly string[], used: readonly string[], pick: number): string =>
  oneOf(
    items.filter((one) => !used.includes(one)),
    pick,
  );

/** One run in five is a script without flags, and one is a script that prunes. Changes use other factors of `pick`. */
function mannerOf({ pick }: Choices): Manner {
  return { isPerson: pick % 5 < 3, prune: pick % 5 === 0 || pick % 5 === 4 };
}

// A service that is commented out returns when names change. Otherwise another could take its name, and with it its record.
const renameService: Change = ({ names }, pick) => ({
  absent: undefined,
  names: { ...names, [oneOf(SERVICES, pick)]: another(NAMES, Object.values(names), pick) },
});

const renameDirectory: Change = ({ directory }, pick) => ({
  directory: another(DIRECTORIES, [directory], pick),
});

const renameVolume: Change = ({ uploads }, pick) => ({
  uploads: another(VOLUMES, [uploads], pick),
});

const exchangeNames: Change = ({ names }, pick) => {
  const [a, b] = [oneOf(SERVICES, pick), oneOf(SERVICES, pick + 1)];
  return { absent: undefined, names: { ...names, [a]: names[b], [b]: names[a] } };
};

const passVolume: Change = ({ indexer }) => ({ indexer: indexer === "web" ? "worker" : "web" });

const CHANGES = [renameService, renameDirectory, renameVolume, exchangeNames, passVolume];

/** Changes the file. Half of the time, it gets a new release too. */
function write(history: ProjectHistory, change: Change, pick: number): Content {
  const { content } = history;
  const release = pick % 4 < 2 ? content.release : history.nextRelease("good");
  history.before = content;
  history.content = { ...content, release, ...change(content, pick) };
  return history.content;
}

const editing =
  (change: Change): Edit =>
  (history, choices) => {
    write(history, change, choices.pick);
    return history.up(mannerOf(choices));
  };

const relocating =
  (change: (place: Place) => Partial<Place>): Edit =>
  async (history, choices) => {
    const { place } = history;
    if (!history.isKnownPlace && !place.hasName) return false;
    history.place = { ...place, ...change(place) };
    history.isKnownPlace = false;
    return history.up(mannerOf(choices));
  };

/** Runs deployments of `contents`. The stack must then be as one of them says, or as it was. */
async function asWhole(
  history: ProjectHistory,
  contents: readonly Content[],
  run: () => Promise<boolean>,
): Promise<boolean> {
  const listed = (): readonly string[] =>
    history
      .deployed()
      .map(({ name, role, image }) => `${name} ${role} ${role === "migrate" ? image : ""}`);
  const before = listed();
  const isDone = await run();
  // The leader may still be committing for a client that is gone.
  await history.cluster.sleep(100);
  const after = listed();
  // The swarm may roll a service back at any time, but no job.
  const isDeployed = ({ names, release }: Content, role: RoleName): boolean =>
    after.includes(
      `${STACK}_${names[role]} ${role} ${role === "migrate" ? `shop:${release}` : ""}`,
    );
  demand(
    (!isDone && after.toSorted().join() === before.toSorted().join()) ||
      contents.some((content) => rolesIn(content).every((role) => isDeployed(content, role))),
    "mixed-release",
    () => `the stack has ${after.join(", ")}`,
  );
  return isDone;
}

/** The client ends as soon as it has sent that many requests which may write. */
function killedAfter(writes: number, onKill: () => void): (api: Api) => Api {
  let left = writes;
  return (api) => ({
    ...api,
    request: <T>(call: Call): Promise<T> => {
      if (left === 0) return Promise.reject(cancelled("the client was killed"));
      const answer = api.request<T>(call);
      if (call.method === "GET" || call.path.endsWith("/plan") || --left > 0) return answer;
      onKill();
      answer.catch(() => {});
      return Promise.reject(cancelled("the client was killed"));
    },
  });
}

export const EDITS = {
  "rename a service": editing(renameService),
  "rename the directory": editing(renameDirectory),
  "rename a volume": editing(renameVolume),
  "exchange two names": editing(exchangeNames),
  "give a volume to another service": editing(passVolume),

  "rename a service and the directory": editing((content, pick) => ({
    ...renameService(content, 3 * pick),
    ...renameDirectory(content, pick),
  })),

  "rename a service whose node is silent": async (history, choices) => {
    const role = oneOf(SERVICES, choices.pick);
    const { node } = history.program(0, (one) => serves(one) && one.service === role) ?? {};
    if (!node || node === history.cluster.nodes[0] || history.away.has(node)) return false;
    history.away.add(node);
    history.cluster.setCut(node.id, true);
    history.inBackground(async () => {
      await history.cluster.sleep(choices.lastsMs);
      history.cluster.setCut(node.id, false);
      history.away.delete(node);
    });
    return editing(renameService)(history, choices);
  },

  "rename the folder": relocating(({ folder }) => ({ folder: `${folder}2` })),
  "move the file": relocating(({ isMoved }) => ({ isMoved: !isMoved })),

  "deploy from a fresh clone": relocating(({ folder, inode }) => ({
    folder: `${dirname(dirname(folder))}/${inode + 1}/${STACK}`,
    inode: inode + 1,
  })),

  "remove a service from the file, or add it again": async (history, choices) => {
    const { absent, names } = history.content;
    const role = oneOf(SERVICES, choices.pick);
    // The file may have given the deployed name to another service, which would take the record of the removed one.
    const isNameTaken = SERVICES.some(
      (other) => other !== role && `${STACK}_${names[other]}` === history.nameOf(role),
    );
    if (!absent && isNameTaken) return false;
    return editing(() => ({ absent: absent ? undefined : role }))(history, choices);
  },

  "service rm, and up": async (history, choices) => {
    const id = history.nameOf(oneOf(SERVICES, choices.pick));
    await history.command(`rm ${id}`, ({ api }) => send(api, "DELETE /services/:id", { id }));
    return history.up(mannerOf(choices));
  },

  "stack rm, and up": async (history, choices) => {
    const { pick } = choices;
    await history.command("rm", (work) =>
      removeInOrder(work, { Stack: STACK, Immediately: pick % 2 === 0 }),
    );
    if (pick % 3 === 0) write(history, oneOf(CHANGES, Math.floor(pick / 3)), Math.floor(pick / 2));
    return history.up(mannerOf(choices));
  },

  "take the last edit back": (history, choices) => {
    [history.content, history.before] = [history.before, history.content];
    return history.up(mannerOf(choices));
  },

  "edit, and roll back": async (history, choices) => {
    write(history, oneOf(CHANGES, choices.pick), Math.floor(choices.pick / 5));
    if (!(await history.up({ isPerson: true }))) return false;
    await history.cluster.sleep(choices.lastsMs / 4);
    return history.command("rollback", async (work) => {
      const body = {
        Force: true,
        Planned: (await askRollback(work.api, STACK, { Force: true })).ID,
      };
      // It agrees only if it is asked, so that the doctor repeats all other effects.
      return askRollback(work.api, STACK, { ...body, Unattended: true }).catch((error: unknown) => {
        if (!hasReason(error, "open-questions")) throw error;
        return askRollback(work.api, STACK, body);
      });
    });
  },

  "edit, with a release that fails": (history, choices) => {
    const { pick } = choices;
    const release = history.nextRelease(
      oneOf(["missing", "crashes", "unmigratable"] as const, pick),
    );
    write(
      history,
      (...args) => ({ ...oneOf(CHANGES, pick)(...args), release }),
      Math.floor(pick / 5),
    );
    return history.up({ isPerson: true });
  },

  "deploy twice at once": (history, { pick }) => {
    const { content } = history;
    const other = {
      ...content,
      ...renameService(content, pick),
      release: history.nextRelease("good"),
    };
    const own = write(history, oneOf(CHANGES, pick), Math.floor(pick / 5));
    return asWhole(history, [own, other], async () => {
      const late = history.cluster
        .sleep(pick % 12)
        .then(() => history.up({ isPerson: true }, other));
      return (await Promise.all([history.up({ isPerson: true }), late])).includes(true);
    });
  },

  "deploy with a client that is killed": async (history, { pick }) => {
    const content = write(history, oneOf(CHANGES, pick), Math.floor(pick / 5));
    let wasKilled = false;
    const through = killedAfter(1, () => (wasKilled = true));
    await asWhole(history, [content], () => history.up({ isPerson: true, through }));
    return wasKilled;
  },

  "node rm of a lost node": async (history, { pick }) => {
    const { cluster, away } = history;
    const present = cluster.nodes.slice(1).filter((one) => !away.has(one));
    if (present.length < 3) return false;
    const lost = history.node(pick, present);
    away.add(lost);
    lost.worker.crash(true);
    await cluster.sleep(DOWN_MS);
    await history.insist(`rm ${lost.id}`, ({ api }) =>
      ifFound(send(api, "DELETE /nodes/:id", { id: lost.id, query: { force: true } })),
    );
    cluster.nodes.splice(cluster.nodes.indexOf(lost), 1);
    history.drained = history.drained.filter(({ id }) => id !== lost.id);
    history.lost = lost;
    return pick % 2 === 0 || history.deploy("good");
  },
} satisfies Record<string, Edit>;

export type EditName = keyof typeof EDITS;
