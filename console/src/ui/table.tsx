import { type ReactNode, useCallback, useState } from 'react';
import { Empty } from './layout.tsx';
import { useWords } from './words.ts';

/** With less room for each column, a row becomes a block of labelled values. */
const COLUMN_WIDTH_MIN = 104;

export interface Column<Row> {
  /** Headers are unique within a table. */
  readonly header: string;
  readonly cell: (row: Row) => ReactNode;
  readonly align?: 'end';
  /** Only for a column that another cell repeats on such a screen. */
  readonly hideBelow?: 'sm' | 'md';
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string | number;
  readonly columns: readonly Column<Row>[];
  readonly empty?: ReactNode;
}

/** While the pointer is over a list, its rows keep their order, and new ones come last. */
export function useStableOrder<Row>(rows: readonly Row[], keyOf: (row: Row) => string | number) {
  const [places, setPlaces] = useState<ReadonlyMap<string | number, number>>();
  const placeOf = (row: Row): number => places?.get(keyOf(row)) ?? Number.MAX_SAFE_INTEGER;
  return {
    ordered: places ? rows.toSorted((one, other) => placeOf(one) - placeOf(other)) : rows,
    pointerProps: {
      onPointerEnter: () => setPlaces(new Map(rows.map((row, place) => [keyOf(row), place]))),
      onPointerLeave: () => setPlaces(undefined),
    },
  };
}

/** Follows the width of a container, which is a tab stop only while it can scroll. */
function useBox() {
  const [width, setWidth] = useState(Number.POSITIVE_INFINITY);
  const ref = useCallback((box: HTMLDivElement) => {
    setWidth(box.offsetWidth);
    const observer = new ResizeObserver(() => {
      setWidth(box.offsetWidth);
      if (box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight)
        box.tabIndex = 0;
      else box.removeAttribute('tabindex');
    });
    for (const element of [box, ...box.children]) observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return [width, ref] as const;
}

export function Table<Row>({ label, rows, rowKey, columns, empty }: TableProps<Row>) {
  const words = useWords();
  const { ordered, pointerProps } = useStableOrder(rows, rowKey);
  const [width, boxRef] = useBox();
  if (rows.length === 0)
    return typeof empty === 'string' ? (
      <Empty title={empty} />
    ) : (
      (empty ?? <Empty title={words.empty} />)
    );
  const cellProps = ({ align, hideBelow }: Column<Row>) => ({
    'data-align': align,
    className: hideBelow && `hide-${hideBelow}`,
  });
  const isStacked = width < columns.filter((one) => !one.hideBelow).length * COLUMN_WIDTH_MIN;
  return (
    <div className="table-box" ref={boxRef} {...pointerProps}>
      <table className="table" aria-label={label} data-stacked={isStacked || undefined}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.header} scope="col" {...cellProps(column)}>
                {column.header}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {ordered.map((row) => (
            <tr key={rowKey(row)}>
              {columns.map((column) => (
                <td key={column.header} data-label={column.header} {...cellProps(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
