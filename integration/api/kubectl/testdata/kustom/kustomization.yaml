configMapGenerator:
- name: made
  literals: [a=1]
