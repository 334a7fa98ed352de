export interface Link<T> {
  readonly value: T;
  previous?: Link<T>;
  next?: Link<T>;
}

/** A doubly linked list. A Set would do, but V8 scans its deleted entries to find the first one. */
export class List<T> {
  private head?: Link<T>;
  private tail?: Link<T>;

  get first(): T | undefined {
    return this.head?.value;
  }

  push(value: T): Link<T> {
    const link: Link<T> = { value, previous: this.tail, next: undefined };
    if (this.tail) this.tail.next = link;
    else this.head = link;
    return (this.tail = link);
  }

  remove({ previous, next }: Link<T>): void {
    if (previous) previous.next = next;
    else this.head = next;
    if (next) next.previous = previous;
    else this.tail = previous;
  }
}
