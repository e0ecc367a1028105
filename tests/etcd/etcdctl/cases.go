package main

type testCase struct {
	name        string
	serverFlags []string
	script      string

	// How many values fit a quota is the server's own affair, and with them the revision reached.
	ownRevision bool

	// The server does not have these commands yet; etcd answers both tools.
	needsEtcd bool

	// orlopctl does better here.
	etcdctlOnly bool
}

// Six keys with different histories, so that every sort order and revision filter gives another answer.
const someKeys = `
	put k1 carrot
	put k2 apple
	put k3 banana
	put k1 date
	put k4 apple
	put k2 elder
	put k2 fig
	put other value
`

// A quote, a backslash, invisible characters, an unassigned code point, and text that needs no escape.
const oddName = "'a\"b\\c\u200b\u202e\u00ad\u3000\u0378\U000e0041\u00e9\U0001f642'"

var cases = []testCase{
	{name: "quoting", script: `
		put ` + oddName + ` ` + oddName + `
		get a --prefix --write-out=fields
		role add ` + oddName + `
		role list --write-out=fields
		member add ` + oddName + ` --learner --peer-urls=http://127.0.0.1:1
	`},
	{name: "put", script: `
		put a 1
		put a 2 --prev-kv
		put new 1 --prev-kv
		put a --ignore-value
		put missing --ignore-value
		put a 3 --ignore-value
		put a 3 --ignore-lease
		put missing 3 --ignore-lease
		put '' value
		put a ''
		get a
		put a <<
		from standard input
		.
		get a
		put a b c
		put
		put a 1 --lease=1234
		put a 1 --lease=xyz
		put 'key with blanks' 'value "quoted"'
		get 'key with blanks'
		*put a 4 --prev-kv
		get a --write-out=json
	`},
	{name: "get_ranges", script: someKeys + `
		get k1
		get nothing
		get ''
		get k1 k3
		get k3 k1
		get k --prefix
		get '' --prefix
		get k2 --from-key
		get '' --from-key
		get k1 k3 --prefix
		get k1 k3 --from-key
		get k --prefix --from-key
		get k --prefix --limit=2
		get k --prefix --limit=2 --write-out=json
		get k --prefix --count-only
		get k --prefix --count-only --write-out=json
		get k --prefix --count-only --write-out=fields
		get k --prefix --keys-only
		get k --prefix --print-value-only
		get k --prefix --keys-only --limit=1 --write-out=json
		get k1 --hex
		get k1 --consistency=s
		get k1 --consistency=l
		get k1 --consistency=x
		get
		get a b c
	`},
	// No two keys agree in what they are sorted by: the order of equal ones is nobody's promise.
	{name: "get_sorted", script: someKeys + `
		put k4 apple
		put k4 apple
		put k4 apple
		get k --prefix --order=ASCEND
		get k --prefix --order=DESCEND
		get k --prefix --order=sideways
		get k --prefix --sort-by=KEY --order=DESCEND
		get k --prefix --sort-by=VERSION
		get k --prefix --sort-by=VERSION --order=DESCEND
		get k --prefix --sort-by=CREATE
		get k --prefix --sort-by=CREATE --order=DESCEND
		get k --prefix --sort-by=MODIFY
		get k --prefix --sort-by=MODIFY --order=DESCEND
		get k --prefix --sort-by=VALUE
		get k --prefix --sort-by=VALUE --order=DESCEND
		get k --prefix --sort-by=COLOUR
		get k --prefix --sort-by=MODIFY --order=DESCEND --limit=2 --write-out=json
	`},
	{name: "get_revisions", script: someKeys + `
		get k --prefix --rev=1 --write-out=json
		get k --prefix --rev=2
		get k --prefix --rev=4 --write-out=json
		get k1 --rev=5
		get k1 --rev=-1
		get k1 --rev=1000
		get k --prefix --rev=6 --limit=1 --write-out=json
		get k --prefix --min-mod-rev=5
		get k --prefix --max-mod-rev=5
		get k --prefix --min-create-rev=3
		get k --prefix --max-create-rev=3
		get k --prefix --min-mod-rev=5 --max-mod-rev=6 --write-out=json
		get k --prefix --min-create-rev=3 --count-only --write-out=json
		del k1
		get k1 --rev=8
		get k1
	`},
	{name: "get_stream", script: someKeys + `
		get k1 --stream
		get nothing --stream
		get k --prefix --stream
		get k --prefix --stream --keys-only
		get k --prefix --stream --count-only
		get k --prefix --stream --limit=2
		get k --prefix --stream --rev=4
		get k --prefix --stream --rev=1000
		get k --prefix --stream --print-value-only
		get k --prefix --stream --write-out=json
		get k --prefix --stream --write-out=fields
	`},
	// orlopctl reads these, too, without the RPC.
	{name: "get_stream_refused", etcdctlOnly: true, script: someKeys + `
		get k --prefix --stream --order=DESCEND
		get k --prefix --stream --sort-by=MODIFY --order=DESCEND
		get k --prefix --stream --min-mod-rev=5
	`},
	{name: "get_formats", script: someKeys + `
		*get k1
		*get k --prefix
		*get nothing
		*get k --prefix --rev=4
		*get k --prefix --limit=1
		get k1 --hex --write-out=json
	`},
	{name: "del", script: someKeys + `
		del nothing
		del k1
		del k1
		del k2 k4 --prev-kv
		del k --prefix --prev-kv
		get '' --prefix
		del other --from-key
		put a 1
		put b 2
		put c 3
		del a --range b --prev-kv
		del a b
		del a b c
		del
		del ''
		*del c --prev-kv
		put c 3
		del c --write-out=json --prev-kv
		del '' --prefix
		put z 1
		del '' --from-key --prev-kv
		get '' --prefix --write-out=json
	`},
	{name: "txn", script: someKeys + `
		txn <<
		mod("k1") > "0"

		put k1 yes
		get k1

		put k1 no

		.
		txn <<
		version("k1") = "77"

		put k1 yes

		get k1
		del k2

		.
		txn <<
		create("unknown") = "0"
		value("k3") = "banana"
		version("k3") != "2"
		mod("k3") < "100"

		put unknown made
		get k --prefix
		del k4

		get k1

		.
		txn <<

		get k1


		.
		txn <<
		mod("k1") > "0"

		put k1 1
		put k1 2


		.
		txn <<
		nonsense

		.
		txn --interactive <<
		mod("k1") > "0"

		put k1 asked


		.
		*txn <<
		mod("k1") > "0"

		put k1 again
		get k1
		del nothing
		get k --prefix --limit=1

		get k1

		.
		get '' --prefix --write-out=json
	`},
	{name: "txn_too_many_operations", serverFlags: []string{"--max-txn-ops=3"}, script: `
		txn <<

		put a 1
		put b 1
		put c 1


		.
		txn <<

		put a 1
		put b 1
		put c 1
		put d 1


		.
		get '' --prefix
	`},
	{name: "watch_past", script: someKeys + `
		del k1
		&9 watch k1 --rev=1
		wait
		&24 watch k --prefix --rev=1
		wait
		&23 watch k --prefix --rev=5 --prev-kv
		wait
		&18 watch k1 k3 --rev=1
		wait
		&1 watch k --prefix --rev=1 --write-out=json
		wait
		&60 watch k --prefix --rev=1 --write-out=fields
		wait
		&24 watch k --prefix --rev=1 --hex
		wait
		&2 watch k3 --rev=1 --write-out=table
		wait
		watch
		watch a --rev=x
	`},
	{name: "watch_live", script: `
		put a 0
		&6 watch a
		&13 watch '' --prefix --prev-kv
		&3 watch -i <<
		watch b
		.
		put a 1
		put b 2
		del a
		wait
		&1 watch -i <<
		progress
		watch b
		progress
		.
		&2 watch -i --write-out=json <<
		watch b
		progress
		.
		wait
		&12 watch c -- echo event
		put c 1
		put c 2
		put c 3
		wait
	`},
	{name: "watch_compacted", script: someKeys + `
		compaction 6
		watch k --prefix --rev=3
		&6 watch k --prefix --rev=7
		wait
		watch k1 --rev=1 --write-out=json
	`},
	{name: "watch_progress", serverFlags: []string{"--watch-progress-notify-interval=500ms"}, script: `
		put a 1
		&1 watch a --progress-notify --write-out=simple
		wait
		&3 watch a --progress-notify --rev=1
		wait
	`},
	{name: "compaction", script: someKeys + `
		compaction 4
		compaction 4
		compaction 3
		compaction 1000
		compaction 0
		compaction -1
		compaction x
		compaction
		get k1 --rev=3
		get k1 --rev=4
		get k1 --rev=5
		compaction 6 --physical
		get k --prefix --rev=6 --write-out=json
		get k --prefix --rev=5
		*compaction 7
		get '' --prefix --write-out=json
	`},
	{name: "lease_grant", script: `
		lease grant 100
		put a 1 --lease=$L1
		put b 2 --lease=$L1
		get a --write-out=json
		get a --write-out=fields
		lease timetolive $L1
		lease timetolive $L1 --keys
		lease list
		lease grant 200
		lease list
		put a 2
		lease timetolive $L1 --keys
		put b 3 --ignore-lease
		put b 3 --lease=$L2
		lease timetolive $L1 --keys
		lease timetolive $L2 --keys
		lease revoke $L1
		get '' --prefix
		lease revoke $L2
		get '' --prefix --write-out=json
		lease revoke $L2
		lease revoke 1234
		lease timetolive $L2
		lease timetolive 1234 --keys
		lease keep-alive --once 1234
		lease list
		lease grant 0
		lease grant -5
		lease grant x
		lease grant 9000000001
		lease grant
		lease revoke
		lease revoke zz
	`},
	{name: "lease_formats", script: `
		*lease grant 100
		put a 1 --lease=$L1
		lease timetolive $L1 --write-out=json
		lease timetolive $L1 --write-out=fields
		lease timetolive $L1 --write-out=table
		lease timetolive $L1 --keys --write-out=json
		lease timetolive $L1 --keys --write-out=fields
		lease keep-alive --once $L1
		lease keep-alive --once $L1 --write-out=json
		lease keep-alive --once $L1 --write-out=fields
		lease timetolive 1234 --write-out=json
		lease revoke $L1 --write-out=json
	`},
	{name: "lease_expires", script: `
		lease grant 20
		put a 1 --lease=$L1
		put b 1 --lease=$L1
		&12 watch '' --prefix --rev=2
		wait
		get '' --prefix --write-out=json
		lease timetolive $L1
		put a 1 --lease=$L1
		lease grant 15
		&2 lease keep-alive $L2
		wait
		lease timetolive $L2
		lease list
	`},
	{name: "member_list", script: `
		*member list
		member list --hex --write-out=json
		member list --hex
		member list --consistency=s
		member list --consistency=l
		member list --consistency=x
		member list extra
	`},
	{name: "commands_by_their_beginning", script: `
		pu a 1
		p a 2
		g a
		compac 2
		mem list
		t <<

		p a 3
		ge a


		.
		wacth a
		le g
	`},
	{name: "member_refused", script: `
		member add other
		member add other --peer-urls=nonsense
		member add other --peer-urls=http://127.0.0.1:1/path
		member add other --peer-urls=ftp://127.0.0.1:1
		member remove 1234
		member remove nonsense
		member update 1234 --peer-urls=http://127.0.0.1:1
		member promote 1234
		move-leader 1234
		move-leader nonsense
		member list --hex
	`},
	{name: "endpoint", script: someKeys + `
		*endpoint status
		*endpoint health
		*endpoint hashkv
		endpoint hashkv --rev=4
		endpoint hashkv --rev=1000
		endpoint status --cluster
		endpoint health --cluster
		endpoint hashkv --cluster
		compaction 5
		endpoint hashkv
		endpoint hashkv --rev=5
		endpoint hashkv --rev=4
		endpoint hashkv --rev=7
		endpoint
	`},
	{name: "alarm", ownRevision: true, serverFlags: []string{"--quota-backend-bytes=4194304"}, script: `
		alarm list
		put a 1
		fill
		alarm list
		put a 2
		txn <<

		put b 1


		.
		get a
		del a
		lease grant 100
		endpoint health
		alarm list --write-out=json
		alarm list --write-out=fields
		alarm list --write-out=table
		restart
		alarm list
		put a 2
		del filler --write-out=simple
		alarm disarm
		alarm list
		alarm disarm
		endpoint health
		alarm list extra
	`},
	{name: "alarm_freed", serverFlags: []string{"--quota-backend-bytes=4194304"}, script: `
		put a 1
		fill
		del filler
		put z 1
		alarm disarm
		alarm list
		get a
	`},
	{name: "defrag", script: someKeys + `
		*defrag
		defrag --cluster
		get k --prefix --write-out=json
		defrag extra
	`},
	{name: "lock_and_elect", script: `
		lock mutex echo held
		lock mutex --ttl=5 echo held
		lock mutex sh -c 'exit 3'
		&1 lock mutex
		wait
		&2 elect office me
		wait
		&2 elect office me
		elect --listen office you
		wait
		get '' --prefix --keys-only
		lock
		elect
	`},
	{name: "make_mirror", script: someKeys + `
		&0 make-mirror --prefix=k --dest-prefix=copy $ENDPOINT
		put k9 later
		until copy9
		wait
		get '' --prefix
	`},
	{name: "survives_kill", script: someKeys + `
		lease grant 300
		put leased 1 --lease=$L1
		compaction 5
		restart
		get '' --prefix --write-out=json
		get k --prefix --rev=5 --write-out=json
		get k --prefix --rev=4
		lease timetolive $L1 --keys
		lease list
		put k1 after
		&12 watch k --prefix --rev=6
		wait
		endpoint hashkv --write-out=json --rev=9
		member list
		*endpoint status
	`},
	{name: "limits", serverFlags: []string{"--max-request-bytes=1000"}, script: `
		put short value
		put long xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
		get '' --prefix
	`},
	{name: "lock_runs", script: `
		lock mutex -- sh -c 'echo $ETCD_LOCK_KEY $ETCD_LOCK_REV; exit 3'
		lock mutex --ttl=5 -- echo -n held
		get '' --prefix
	`},
	{name: "client_side", etcdctlOnly: true, script: `
		version
		help
		options
		completion bash
	`},
	{name: "wrong_lines", script: `
		no-such-command
		get --no-such-flag
		get a -z
		get a --limit
		get a --limit=many
		get a --prefix=perhaps
		get a --command-timeout=5
		get a --write-out=xml
		get a --write-out=table
		get a b --prefix
		get a --prefix --from-key
		get a --keys-only --count-only
		get a --count-only
		get a --print-value-only --write-out=json
		put a b --ignore-value
		put a b --ignore-lease --lease=1
		del a b --prefix
		del a --prefix --from-key
		txn a
		watch a b --prefix
		lease
		lease grant 1 2
		lease timetolive
		lease timetolive zz
		lease keep-alive
		lease keep-alive zz
		lease keep-alive 1
		alarm disarm x
		member add
		member add a b
		member add a
		member remove
		member update
		member update 12
		member promote xx
		snapshot save
		snapshot save a b
		move-leader
		make-mirror
		make-mirror a --dest-prefix=x --no-dest-prefix
		elect a
		elect a b c
		elect -l a b
		auth
		auth enable x
		user add
		user add :secret
		user delete
		user get
		user list x
		user passwd
		user grant-role a
		user revoke-role a
		role add
		role delete
		role get a b
		role list x
		role grant-permission a read
		role grant-permission a sing x
		role grant-permission a read x y --prefix
		role grant-permission a read x --prefix --from-key
		role revoke-permission a
		check
		check perf --load=heavy
		completion
		downgrade validate
	`},
	{name: "txn_refused", script: `
		txn <<
		colour("a") = "0"

		.
		txn <<
		mod("a") = "x"

		.
		txn <<
		version("a") != "1"
		.
		txn <<

		sing a

		.
		txn <<

		put a
		.
		txn <<

		put a 'b c'
		get a
		del a --prev-kv


		.
		txn <<

		get a
		put a "x\ty"


		.
		get a
		txn <<

		put a 1 --lease=123


		.
	`},
	{name: "snapshot", script: someKeys + `
		snapshot save $FILE
		snapshot save /no/such/folder/file
		*snapshot save $FILE
	`},
	{name: "downgrade", script: `
		*downgrade validate 3.6
		downgrade validate 3.5
		downgrade validate x
		downgrade enable 3.5
		*downgrade cancel
	`},
	{name: "users_and_roles", serverFlags: []string{"--bcrypt-cost=4"}, script: `
		role add reader
		role add writer
		*role list
		role add reader
		*role grant-permission reader read public/ --prefix
		role grant-permission reader read one
		role grant-permission writer write a z
		role grant-permission writer readwrite tail --from-key
		role grant-permission writer readwrite '' --prefix
		role grant-permission nobody read a
		*role get reader
		*role get writer
		user add alice:secret
		user add bob --new-user-password=secret
		user add carol --no-password
		user add dave --interactive=false <<
		secret
		.
		user add erin <<
		secret
		secret
		.
		user add frank <<
		secret
		public
		.
		user add alice:secret
		*user list
		user grant-role alice reader
		user grant-role alice writer
		user grant-role alice nobody
		*user get alice
		user get alice --detail
		user get alice --detail --write-out=json
		user get bob --detail
		user passwd alice --interactive=false <<
		other
		.
		user revoke-role alice writer
		user revoke-role alice writer
		role revoke-permission reader public/ --prefix
		role revoke-permission reader one
		role revoke-permission writer a z
		role revoke-permission writer tail --from-key
		role revoke-permission writer zzz
		role get writer
		role delete writer
		role delete writer
		user delete bob
		user delete bob
		*auth status
	`},
	{name: "auth_off", script: `
		auth status
		auth disable
		put a 1 --user=root:secret
		get a --user=root:secret
		get a --user=root --password=secret
	`},
	{name: "auth", serverFlags: []string{"--bcrypt-cost=4"}, script: `
		auth enable
		put public/1 a
		put secret b
		role add reader
		role grant-permission reader readwrite public/ --prefix
		user add root:top
		user add alice:pw
		user grant-role alice reader
		auth enable
		user grant-role root root
		auth enable
		get public/1
		get public/1 --user=alice:pw
		get public/1 --user=alice --password=pw
		get secret --user=alice:pw
		get secret --user=alice:wrong
		put public/2 c --user=alice:pw
		endpoint health --user=alice:pw
		watch secret --user=alice:pw
		get '' --prefix --user=root:top
		auth status --user=root:top
		auth disable --user=alice:pw
		auth disable --user=root:top
		get public/1
	`},
	{name: "who_asks", serverFlags: []string{"--bcrypt-cost=4"}, script: `
		auth enable
		user add root --interactive=false <<
		top
		.
		*user add bob:pw
		*user grant-role bob nothing
		*role add own
		*role grant-permission own readwrite own/ own0
		*role grant-permission own WRITE all --from-key
		user grant-role bob own
		auth enable --write-out=json
		auth disable --user=root:top --write-out=json
		auth enable --write-out=fields
		auth disable --user=root:top --write-out=fields
		auth enable --write-out=table
		auth disable --user=root:top --write-out=table
		auth enable --write-out=protobuf
		*auth status
		ETCDCTL_USER=root:top user list
		*ETCDCTL_USER=root ETCDCTL_PASSWORD=top role list
		ETCDCTL_USER=root ETCDCTL_PASSWORD=wrong role list
		user list --user=root <<
		top
		.
		user list --user=root <<
		wrong
		.
		ETCDCTL_ENDPOINTS=$ENDPOINT,http://$ENDPOINT endpoint hashkv --user=root <<
		top
		.
		user list --user=root --password=
		user list --user=:top
		user list --user=nobody:top
		ETCDCTL_USER=bob:pw put own/a 1
		ETCDCTL_USER=bob:pw put other 1
		ETCDCTL_USER=bob:pw get own/a --prefix
		ETCDCTL_USER=bob:pw get '' --prefix
		ETCDCTL_USER=bob:pw txn <<
		mod("own/a") > "0"

		put own/b 2

		get other

		.
		ETCDCTL_USER=bob:pw del own/a --prev-kv
		ETCDCTL_USER=bob:pw user list
		ETCDCTL_USER=bob:pw user get bob
		ETCDCTL_USER=bob:pw user get root
		ETCDCTL_USER=bob:pw role get own
		ETCDCTL_USER=bob:pw role get root
		ETCDCTL_USER=bob:pw user passwd bob --interactive=false <<
		mine
		.
		ETCDCTL_USER=bob:pw lock own/lock true
		ETCDCTL_USER=bob:pw lock other true
		ETCDCTL_USER=bob:pw elect other me
		ETCDCTL_USER=bob:pw lease revoke 7b
		ETCDCTL_USER=bob:pw lease timetolive 7b
		ETCDCTL_USER=bob:pw alarm list
		ETCDCTL_USER=bob:pw alarm disarm
		ETCDCTL_USER=bob:pw defrag
		ETCDCTL_USER=bob:pw endpoint health
		ETCDCTL_USER=bob:pw endpoint hashkv
		ETCDCTL_USER=bob:pw move-leader 7b
		ETCDCTL_USER=bob:pw member add x --peer-urls=http://127.0.0.1:1
		ETCDCTL_USER=bob:pw member list
		ETCDCTL_USER=bob:pw compaction 2
		ETCDCTL_USER=bob:pw snapshot save $FILE
		ETCDCTL_USER=root:top user delete root
		ETCDCTL_USER=root:top user revoke-role root root
		ETCDCTL_USER=root:top role delete root
		ETCDCTL_USER=root:top role get root
		ETCDCTL_USER=root:top user get root --detail
		ETCDCTL_USER=root:top user passwd bob --interactive=false <<
		new
		.
		ETCDCTL_USER=bob:pw get own/b
		ETCDCTL_USER=bob:new get own/b
		*ETCDCTL_USER=root:top user revoke-role bob own
		ETCDCTL_USER=bob:new get own/b
		*ETCDCTL_USER=root:top role revoke-permission own own/ own0
		*ETCDCTL_USER=root:top role delete own
		*ETCDCTL_USER=root:top user delete bob
		ETCDCTL_USER=bob:new get own/b
		ETCDCTL_USER=root:top auth disable
	`},
	{name: "auth_token", serverFlags: []string{"--auth-token=jwt,priv-key=$KEY,sign-method=HS256"}, script: `
		put a 1
		user add root:top
		user grant-role root root
		auth enable
		get a --auth-jwt-token=$TOKEN
		get a --auth-jwt-token=$TOKEN --user=root
		get a --auth-jwt-token=$TOKEN --user=root:wrong
		get a --auth-jwt-token=made-up
		get a --auth-jwt-token=made-up --user=root:top
		get a --user=root:top
	`},
	{name: "member_changes", needsEtcd: true, script: `
		member add other --learner --peer-urls=http://127.0.0.1:1
		member list
		member list --write-out=table
		member list --write-out=json
		member promote $M1
		member update $M1 --peer-urls=http://127.0.0.1:3,http://127.0.0.1:4
		member list
		member remove $M1 --write-out=json
		member remove $M1
		member list
	`},
}
