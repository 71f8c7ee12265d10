/**
 * Sends a service's new images to the nodes of its present tasks, while the update still waits for a migration or for
 * other replicas. Nothing depends on it: a task whose image is missing asks for it.
 */
import { linked } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { imagesOf } from "../../model/containers.ts";
import { isLive, isSchedulable } from "../../model/task-state.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import type { StoreView } from "../store/tables.ts";
import type { ImageCopies } from "./images.ts";

/** Half of the swarm's concurrent copies, so that tasks that wait have the others. */
const SENDING_MAX = 2;
const WAITING_MAX = 256;
const COPY_LIMIT_MS = 600_000;

type Modules = WithStore<"clock" | "log"> & { readonly images: Pick<ImageCopies, "offer"> };

interface Copy {
  readonly serviceId: string;
  readonly reference: string;
  readonly nodeId: string;
}

/**
 * The copies to make: each of the service's images, for the nodes that have tasks of the service but none with that
 * image.
 */
function copiesFor(view: StoreView, serviceId: string): readonly Copy[] {
  const tasks = [...view.task.by("service", serviceId)].filter(isLive);
  return imagesOf(view.service.get(serviceId)?.spec?.task).flatMap((reference) => {
    const nodeIds = new Set(tasks.map(({ nodeId }) => nodeId));
    for (const { spec, nodeId } of tasks)
      if (imagesOf(spec).includes(reference)) nodeIds.delete(nodeId);
    return [...nodeIds].map((nodeId) => ({ serviceId, reference, nodeId }));
  });
}

function isWanted(view: StoreView, { serviceId, reference }: Copy): boolean {
  return imagesOf(view.service.get(serviceId)?.spec?.task).includes(reference);
}

async function send(copy: Copy, modules: Modules, signal: AbortSignal): Promise<void> {
  const { store, clock, log, images } = modules;
  const { reference, nodeId } = copy;
  const node = store.view.node.get(nodeId);
  if (!node || !isWanted(store.view, copy) || !isSchedulable(node)) return;
  using limit = deadline(clock, COPY_LIMIT_MS, signal);
  await images.offer(reference, node, limit.signal).catch((error: unknown) => {
    if (signal.aborted) return;
    if (!isSwarmError(error)) throw error;
    log.debug({ err: error, nodeId, image: reference }, "an image could not be sent ahead");
  });
}

/** Runs while this manager leads. */
export function sendImagesAhead(modules: Modules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  const changed = new Set<string>();
  const waiting: Copy[] = [];
  const cancels = new Map<Copy, (reason: Error) => void>();
  let senders = 0;
  const sendWaiting = async (inner: AbortSignal): Promise<void> => {
    for (let copy; (copy = waiting.shift());) {
      inner.throwIfAborted();
      using link = linked(inner);
      cancels.set(copy, (reason) => link.abort(reason));
      await send(copy, modules, link.signal);
      cancels.delete(copy);
    }
    senders--;
  };
  const controller: Controller = {
    kinds: ["service"],
    mark: (event) => {
      if (event.kind !== "service" || !event.old) return;
      const before = imagesOf(event.old.spec?.task);
      if (imagesOf(event.object.spec?.task).some((image) => !before.includes(image)))
        changed.add(event.object.id);
    },
    act: () => {
      // A node receives one image at a time, so a useless copy would hold up the next release or the rollback.
      for (const [copy, cancel] of cancels)
        if (!isWanted(modules.store.view, copy))
          cancel(new SwarmError("cancelled", "the service no longer has the image"));
      const copies = [...changed].flatMap((id) => copiesFor(modules.store.view, id));
      changed.clear();
      waiting.push(...copies.slice(0, WAITING_MAX - waiting.length));
      for (let free = SENDING_MAX - senders; free > 0 && waiting.length > 0; free--) {
        senders++;
        scope.run(sendWaiting);
      }
      return Promise.resolve(undefined);
    },
  };
  scope.run((inner) => runController(controller, modules, inner));
  return scope.join();
}
