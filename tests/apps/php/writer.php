<?php
// Predis or phpredis as a writer; see ops/benchmarks/library_writers.py.
require 'Predis/autoload.php';

const TIMEOUT = 0.5;

function connect(string $library, string $mode, bool $tuned, array $ports): object
{
    $addresses = array_map(fn ($port) => "127.0.0.1:$port", $ports);
    if ($library === 'phpredis') {
        return new RedisCluster(null, $addresses, ...($tuned ? [TIMEOUT, TIMEOUT] : []));
    }
    $options = $mode === 'cluster' ? ['cluster' => 'redis'] : ['replication' => 'sentinel', 'service' => 'mymaster'];
    if ($tuned) {
        $options['parameters'] = ['timeout' => TIMEOUT, 'read_write_timeout' => TIMEOUT];
    }
    $client = new Predis\Client(array_map(fn ($address) => "tcp://$address", $addresses), $options);
    if ($tuned && $mode === 'sentinel') {
        $client->getConnection()->setRetryWait(100);
    }
    return $client;
}

[, $library, $mode, $settings] = $argv;
$tuned = $settings === 'tuned';
$client = null;
while (true) {
    try {
        $client ??= connect($library, $mode, $tuned, array_slice($argv, 4));
        if ($count = $client->incr('{b}' . getmypid())) {
            echo "written $count\n";
        }
    } catch (Predis\PredisException | RedisClusterException | RedisException $error) {
        fwrite(STDERR, get_class($error) . ': ' . $error->getMessage() . "\n");
        // Predis forgets each address that has failed once, and phpredis keeps its slot map after a timeout.
        if ($tuned) {
            $client = null;
        }
    }
    usleep(50000);
}
