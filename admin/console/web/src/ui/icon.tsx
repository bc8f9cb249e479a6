const paths = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  topics: 'M3 8l9-5 9 5-9 5zM3 12.5l9 5 9-5M3 17l9 5 9-5',
  groups: 'M9 4a3.5 3.5 0 100 7 3.5 3.5 0 000-7M2 20c0-7 14-7 14 0M16 4c4 1 4 6 0 7M19 15c2 1 3 3 3 5',
  delayed: 'M12 3a9 9 0 100 18 9 9 0 000-18M12 7v5l3 2',
  dlq: 'M4 4v5h5M4 9a8.5 8.5 0 110 6M12 8v4M12 16h.01',
  transactions: 'M4 8h16l-4-4M20 16H4l4 4',
  trace: 'M5 3a2 2 0 100 4 2 2 0 000-4M7 5h9c5 0 5 7 0 7H8c-5 0-5 7 0 7h9M19 17a2 2 0 100 4 2 2 0 000-4',
  schemas: 'M9 4C4 4 9 12 3 12c6 0 1 8 6 8M15 4c5 0 0 8 6 8-6 0-1 8-6 8',
  mirrors: 'M12 3v18M8 7l-5 5 5 5zM16 7l5 5-5 5z',
  mqtt: 'M5 19h.01M5 12a7 7 0 017 7M5 5a14 14 0 0114 14',
  clients: 'M3 5h18v11H3zM8 20h8M12 16v4',
  cluster: 'M3 4h18v6H3zM3 14h18v6H3zM7 7h.01M7 17h.01',
  security: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 018 0v3',
  settings: 'M4 6h16M4 12h16M4 18h16M9 4v4M16 10v4M8 16v4',
  search: 'M11 4a7 7 0 100 14 7 7 0 000-14M16 16l5 5',
  menu: 'M4 6h16M4 12h16M4 18h16',
  close: 'M6 6l12 12M18 6L6 18',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  check: 'M5 12l5 5 9-10',
  alert: 'M12 3l10 17H2zM12 10v4M12 17h.01',
  empty: 'M3 13l3-8h12l3 8v6H3zM3 13h5l1 3h6l1-3h5',
  up: 'M12 19V5M6 11l6-6 6 6',
  down: 'M12 5v14M6 13l6 6 6-6',
}

export type IconName = keyof typeof paths

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  )
}

export function IconButton({ icon, label, onClick }: { icon: IconName; label: string; onClick: () => void }) {
  return (
    <button type="button" class="plain" aria-label={label} title={label} onClick={onClick}>
      <Icon name={icon} />
    </button>
  )
}
