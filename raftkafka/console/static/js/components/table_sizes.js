// The widths of a table's columns and the positions of its rows, in pixels.

export const ROW_PX = 34; // --row of tokens.css
const GAP_PX = 16; // between columns, and 12 at both ends
const ENDS_PX = 24;
const WRAPPED_PX_MIN = 140;
const WIDTH = /^(?:minmax\()?(\d+)px(?:, (.+)\))?$/;

/**
 * Shares `room` among columns: [{width, content}], with `width` as a table's column has it. The widest give way first.
 * Returns the grid's template, its least width, and for each column whether its content must wrap.
 */
export function layOut(wanted, room) {
  const columns = wanted.map(({ width = "minmax(60px, 1fr)", content = 0 }) => {
    const [, given, most] = WIDTH.exec(width);
    return { given: Number(given), needed: Math.max(Number(given), content), most };
  });
  const limited = (limit) => columns.map(({ given, needed }) => Math.max(given, Math.min(needed, limit)));
  const whole = (widths) => widths.reduce((sum, each) => sum + each, ENDS_PX + GAP_PX * (widths.length - 1));
  let limit = Math.max(WRAPPED_PX_MIN, Math.min(room, Math.max(...columns.map(({ needed }) => needed))));
  while (limit > WRAPPED_PX_MIN && whole(limited(limit)) > room) limit -= 1;
  const widths = limited(limit);
  return {
    template: columns.map(({ most }, index) => track(widths[index], most)).join(" "),
    least: whole(widths),
    wraps: columns.map(({ needed }, index) => widths[index] < needed),
  };
}

function track(least, most) {
  return most === undefined || most.endsWith("px") && parseFloat(most) <= least ? `${least}px` : `minmax(${least}px, ${most})`;
}

/** A row counts as one line until it has been drawn. */
export class RowPositions {
  #heights = new Map();
  /** The top of each row, and then the end of the last one. */
  tops = [0];

  /** Notes the height of a drawn row, which is 0 outside the page. Returns whether it has changed. */
  note(key, height) {
    if (!height || height === (this.#heights.get(key) ?? ROW_PX)) return false;
    this.#heights.set(key, height);
    return true;
  }

  /** Places the rows with these keys, and forgets the others. */
  stack(keys) {
    this.#heights = new Map(keys.filter((key) => this.#heights.has(key)).map((key) => [key, this.#heights.get(key)]));
    this.tops = [0];
    for (const key of keys) this.tops.push(this.tops.at(-1) + (this.#heights.get(key) ?? ROW_PX));
  }

  /** The number of rows that begin above this position. */
  above(position) {
    const index = this.tops.findIndex((top) => top >= position);
    return index < 0 ? this.tops.length - 1 : index;
  }
}
