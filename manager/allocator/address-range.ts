import { capacityOf, isGiven, type AddressSpace } from "../../model/address-space.ts";

/** Size of the blocks whose used addresses are counted, so that the search skips full blocks. */
const BLOCK = 256;

/**
 * The placeholder holder of an address that is set aside as a fixed address, and so is never assigned automatically.
 */
export const KEPT = "kept";

export class AddressRange {
  readonly space: AddressSpace;
  readonly capacity: number;
  readonly #holders = new Map<number, string>();
  /** Number of unavailable addresses in each block. */
  readonly #blocks = new Map<number, number>();
  /** Where the next search starts. A freed address is reused only after all others. */
  #next: number;
  #inUse = 0;
  #kept: ReadonlySet<number> = new Set();

  constructor(space: AddressSpace) {
    this.space = space;
    this.capacity = capacityOf(space);
    this.#next = space.first;
    for (const address of space.reserved) this.#count(address, 1);
  }

  /** Number of addresses in use in the automatically assigned range. */
  get inUse(): number {
    return this.#inUse;
  }

  holderOf(address: number): string | undefined {
    return this.#holders.get(address);
  }

  /** The next free address; undefined when all are held. */
  next(): number | undefined {
    if (this.#inUse >= this.capacity) return undefined;
    const { first, last } = this.space;
    for (let at = this.#next; ;) {
      if (at > last) at = first;
      const block = Math.floor(at / BLOCK);
      if (this.#blocks.get(block) === BLOCK) at = (block + 1) * BLOCK;
      else if (this.#isFree(at)) return at;
      else at++;
    }
  }

  hold(address: number, holder: string): void {
    const isNew = !this.#holders.has(address);
    this.#holders.set(address, holder);
    if (!isNew) return;
    if (!this.space.reserved.has(address)) this.#count(address, 1);
    if (isGiven(this.space, address)) this.#inUse++;
    if (holder !== KEPT) this.continueAfter(address);
  }

  /**
   * Replaces the addresses that are set aside from automatic assignment. One that is in use now is set aside as soon as
   * it is released.
   */
  keep(addresses: ReadonlySet<number>): void {
    const before = this.#kept;
    this.#kept = addresses;
    for (const address of before) if (!addresses.has(address)) this.release(address, KEPT);
    for (const address of addresses) if (!this.#holders.has(address)) this.hold(address, KEPT);
  }

  /** Continues the search after an address that was assigned last. */
  continueAfter(address: number): void {
    if (isGiven(this.space, address)) this.#next = address + 1;
  }

  /** Releases an address if `holder` still holds it. */
  release(address: number, holder: string): void {
    if (this.#holders.get(address) !== holder) return;
    this.#holders.delete(address);
    if (!this.space.reserved.has(address)) this.#count(address, -1);
    if (isGiven(this.space, address)) this.#inUse--;
    if (this.#kept.has(address)) this.hold(address, KEPT);
  }

  #isFree(address: number): boolean {
    return !this.#holders.has(address) && !this.space.reserved.has(address);
  }

  #count(address: number, by: 1 | -1): void {
    const block = Math.floor(address / BLOCK);
    const count = (this.#blocks.get(block) ?? 0) + by;
    if (count === 0) this.#blocks.delete(block);
    else this.#blocks.set(block, count);
  }
}
