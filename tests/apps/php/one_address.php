<?php
// phpredis with default settings; see test_one_address.py.
$client = new Redis();
$client->connect('127.0.0.1');

function same(mixed $got, mixed $wanted): void
{
    if ($got !== $wanted) {
        throw new UnexpectedValueException(json_encode($got) . ' instead of ' . json_encode($wanted));
    }
}

for ($turn = 0; true; ++$turn) {
    $keys = array_map(fn ($number) => "php:$turn:$number", range(0, 19));
    try {
        same($client->mSet(array_combine($keys, $keys)), true);
        same($client->mGet($keys), $keys);
        same($client->multi()->append($keys[0], '!')->get($keys[0])->exec(), [strlen($keys[0]) + 1, "$keys[0]!"]);
        $found = [];
        for ($cursor = null; $cursor !== 0;) {
            array_push($found, ...($client->scan($cursor, "php:$turn:*", 1000) ?: []));
        }
        same(count(array_unique($found)), 20);
        same($client->del($keys), 20);
        echo "ok\n";
    } catch (RedisException | UnexpectedValueException $error) {
        echo $error->getMessage(), ' ', $client->getLastError(), "\n";
        $client->clearLastError();
        if ($client->getMode() !== Redis::ATOMIC) {
            $client->close();
        }
    }
    usleep(10000);
}
