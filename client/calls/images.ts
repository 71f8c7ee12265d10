import type { EngineImage } from "../../contract/api/data-types.ts";
import { withDefaultTag } from "../../contract/api/image.ts";
import { operate, type DataWork } from "./operation.ts";

/**
 * Streams the archive of an image without its `knownLayers` lowest layers, which the receiving node has. Calls `onSize`
 * if it can estimate the archive's size in bytes.
 */
type Archive = (
  knownLayers: number,
  signal: AbortSignal,
  onSize?: (bytes: number) => void,
) => AsyncIterable<Uint8Array>;

export interface ImagePush {
  readonly name: string;
  /** @default every node that can run it */
  readonly nodes?: readonly string[] | undefined;
  /** Whether one node is enough, from which the others fetch it when they need it. */
  readonly toOneNode?: boolean;
  /** The image on the user's machine. @default a node has it */
  readonly upload?: { readonly image: EngineImage; readonly archive: Archive } | undefined;
}

/** Copies an image to nodes. Returns the reference that pins a service to it. */
export async function pushImage(
  work: DataWork,
  { name, nodes, toOneNode, upload }: ImagePush,
): Promise<string> {
  let id = "";
  // The size of the current upload, which the leader's progress reports lack. It is reset after each node, since the
  // next one may lack other layers.
  let uploadBytes = 0;
  const onProgress: DataWork["onProgress"] = (progress) => {
    if (progress.Step === "image-done") uploadBytes = 0;
    if (progress.Step === "pushed") id = progress.Subject;
    else work.onProgress({ ...progress, Total: progress.Total || uploadBytes });
  };
  const onSize = (bytes: number): void => void (uploadBytes = bytes);
  const body = { Name: name, Nodes: nodes, ToOneNode: toOneNode, Upload: upload?.image };
  await operate(
    { ...work, onProgress },
    "POST /skep/v1/images/push",
    { body },
    { image: upload && ((known, signal) => upload.archive(known, signal, onSize)) },
  );
  return `${withDefaultTag(name.replace(/@.*/, ""))}@${id}`;
}
