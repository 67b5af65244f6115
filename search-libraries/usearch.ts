export * from 'usearch';
